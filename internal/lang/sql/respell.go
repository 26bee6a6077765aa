package sql

import (
	"regexp"
	"slices"
	"strings"
	"sync"

	"github.com/tridentd/tridentd/internal/lang/setting"
)

// Both languages have the same settings, and messages spell them as YAML does: "set tombstones: skip". This file
// rewrites them for SQL: "set tombstones = 'skip'".

// phrases replaces the advice that has no word-for-word equivalent in SQL.
var phrases = strings.NewReplacer(
	"set the decimal mark in the file settings: ", "set ",
	"optional_columns in the file settings", "optional_columns",
	" in the file settings", " among the table's options",
	" to the file settings", " to the table's options",
	" under file", "",
	" under decode", "",
	" on the source", " on the table",
	"under the dates of decode", "in the option dates",
	"under the scales of decode", "in the option scales",
	"declare the field under types as ", "set the option types.COLUMN to ",
	"declare the unit of the numbers under types: ", "set the option types.COLUMN to ",
	"set the field's zone under types, as in {type: timestamp, zone: America/Chicago}",
	"name the time zone, as in SET timezone = 'America/Chicago'",
	"declare it under types as ", "declare it as ",
	"list its columns under types", "as in (id bigint PRIMARY KEY, name text)",
	"add key: to the settings of ", "add the option key for the connector ",
	"name it under connections: registry", "SET connections.registry.url = 'http://…'",
	", or {file: {dir: …}}", ", or dead_letters: {file: {dir: …}}",
	"uses on_bad_record: dead_letter", "has the policy dead_letter",
	"no source or step has", "no table has",
	"fix the record or the step", "fix the record or the query",
	"fix the step that", "fix the query that",
	"keep the state's rows with `tridentd migrate FILE --accept`", "run `tridentd migrate FILE`",
)

var (
	nameInGo     = regexp.MustCompile(` ?\((\w+ in Go|in Go, \w+)\)`)
	noConnection = regexp.MustCompile(`there is no (\w+) under connections`)
	castInYAML   = regexp.MustCompile(`declare it under types, or set: .*`)
	underKey     = regexp.MustCompile(`\b(list|name) ([a-z' ]+) under ([a-z_]+)\b`)
	// yamlKey finds the beginning of a setting. Its groups are the words that introduce it, and its key.
	yamlKey = regexp.MustCompile("(\\b(?:set|add|or|else|as in|for example|write|use|with|remove|them|declare it as) |[(`])" +
		`([a-z_][a-z_.]*): `)
	leadingKey  = regexp.MustCompile(`^()([a-z_][a-z_.]*): `)
	alternative = regexp.MustCompile(`^ or ([a-z_]+)\b`)
)

// spellSettings rewrites the settings that a message mentions.
func spellSettings(text string) string {
	text = nameInGo.ReplaceAllString(phrases.Replace(text), "")
	text = noConnection.ReplaceAllString(text, "connections.$1 is not set")
	text = castInYAML.ReplaceAllString(text, "cast it to timestamptz in the query")
	text = underKey.ReplaceAllStringFunc(text, func(found string) string {
		m := underKey.FindStringSubmatch(found)
		if _, known := vocabulary().values[m[3]]; !known {
			return found
		}
		return m[1] + " " + m[2] + " in the option " + m[3]
	})
	var b strings.Builder
	for m := yamlKey.FindStringSubmatchIndex(text); m != nil; m = yamlKey.FindStringSubmatchIndex(text) {
		spelled, rest := spellFound(text, m)
		b.WriteString(spelled)
		text = rest
	}
	return b.String() + text
}

// spellHint is spellSettings for a hint, which may also begin with a setting.
func spellHint(hint string) string {
	if m := leadingKey.FindStringSubmatchIndex(hint); m != nil {
		spelled, rest := spellFound(hint, m)
		return spelled + spellSettings(rest)
	}
	return spellSettings(hint)
}

// spellFound rewrites a text up to the end of the setting that yamlKey has found, and returns the rest.
func spellFound(text string, m []int) (spelled, rest string) {
	before, lead, path := text[:m[2]], text[m[2]:m[3]], strings.Split(text[m[4]:m[5]], ".")
	words := vocabulary()
	choices, known := words.values[path[len(path)-1]]
	all, rest, ok := readFlow(path, text[m[1]:])
	if !known || !ok {
		return text[:m[1]], text[m[1]:]
	}
	section := words.root.Child(path[0])
	if section != nil && len(all) == 1 && section.Child(all[0].values[0]) != nil { // as in "(ledger: retention)"
		return before + lead + path[0] + "." + all[0].values[0], rest
	}
	var parts []string
	for _, a := range all {
		parts = append(parts, a.spell(section != nil)...)
	}
	if section != nil {
		spelled = strings.TrimSuffix(before+lead, "set ") + strings.Join(parts, "; ")
	} else {
		spelled = before + lead + strings.Join(slices.Compact(parts), ", ")
	}
	for {
		or := alternative.FindStringSubmatch(rest)
		if or == nil || !slices.Contains(choices, or[1]) {
			return spelled, rest
		}
		spelled, rest = spelled+" or '"+or[1]+"'", rest[len(or[0]):]
	}
}

// assignment is a setting with one value, or with a list of them.
type assignment struct{ path, values []string }

// spell returns a SET statement, or else options of WITH.
func (a assignment) spell(isSet bool) (all []string) {
	path := a.path
	if isSet {
		return []string{"SET " + strings.Join(path, ".") + " = '" + strings.Join(a.values, "', '") + "'"}
	}
	switch isFormat := path[0] == "decode" || path[0] == "encode"; {
	case isFormat && len(path) > 2:
		all, path = []string{"format = '" + path[1] + "'"}, path[2:]
	case isFormat:
		path = []string{"format"}
	}
	name := strings.Join(path, ".")
	if len(path) > 2 { // the grammar of WITH has at most two parts
		name = `"` + name + `"`
	}
	for _, v := range a.values {
		all = append(all, name+" = '"+v+"'")
	}
	return all
}

var (
	flowScalar = regexp.MustCompile(`^(?:"([^"]*)"|((?:\$\{\w+\}|\(\w*\)|[^\s,;(){}\[\]"` + "`" + `])+))`)
	flowKey    = regexp.MustCompile(`^([^\s,:{}]+): `)
)

// readFlow reads the value with which a text begins, in YAML's flow style, as that of the setting at a path.
func readFlow(path []string, text string) (all []assignment, rest string, ok bool) {
	if m := flowScalar.FindStringSubmatch(text); m != nil {
		return []assignment{{path, []string{m[1] + m[2]}}}, text[len(m[0]):], true
	}
	rest, isList := strings.CutPrefix(text, "[")
	rest, isMapping := strings.CutPrefix(rest, "{")
	if isList == isMapping {
		return nil, "", false
	}
	for more := true; more; rest, more = strings.CutPrefix(rest, ", ") {
		inner := path
		if key := flowKey.FindStringSubmatch(rest); isMapping && key != nil {
			inner, rest = append(slices.Clip(path), key[1]), rest[len(key[0]):]
		}
		var item []assignment
		if item, rest, ok = readFlow(inner, rest); !ok {
			return nil, "", false
		}
		if isList && all != nil {
			all[0].values = append(all[0].values, item[0].values...)
		} else {
			all = append(all, item...)
		}
	}
	if !strings.HasPrefix(rest, "]") && !strings.HasPrefix(rest, "}") {
		return nil, "", false
	}
	return all, rest[1:], true
}

// settingWords are the names of the settings, which tell a setting in a message from other words before a colon.
type settingWords struct {
	root   *setting.Field      // has the settings of SET
	values map[string][]string // the choices, if any, of the settings with each name
}

var vocabulary = sync.OnceValue(func() settingWords {
	g := grammar()
	words := settingWords{root: &setting.Field{Fields: settable(g)}, values: map[string][]string{}}
	var visit func(f *setting.Field)
	visit = func(f *setting.Field) {
		if f == nil {
			return
		}
		words.values[f.Name] = append(words.values[f.Name], f.Enum...)
		for _, c := range slices.Concat(f.Fields, []*setting.Field{f.Item, f.EnumOr}) {
			visit(c)
		}
	}
	visit(g)
	return words
})
