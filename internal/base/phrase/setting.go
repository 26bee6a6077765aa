package phrase

import (
	"slices"
	"strconv"
	"strings"
)

// Setting is a setting that a message mentions, usually with a value. Its methods return changed copies.
type Setting struct {
	path    []string // the keys that lead to it in YAML
	sqlPath []string
	global  bool     // SQL has a SET statement for it, and not an option of a table
	values  []string // alternatives, unless isList is set
	isList  bool
	where   string // says where it goes in YAML
	inGo    string
}

// Option returns a setting of a source or a sink, which SQL writes in a table's WITH clause. Dots separate the keys of
// its path. Several values are alternatives. Without a value, only the setting's name is spelled.
func Option(path string, values ...string) Setting {
	keys := strings.Split(path, ".")
	return Setting{path: keys, sqlPath: keys, values: values}
}

// Global is like Option for a setting of the whole pipeline, which SQL writes as a SET statement.
func Global(path string, values ...string) Setting {
	x := Option(path, values...)
	x.global = true
	return x
}

// Decode returns the setting that selects the format of a source.
func Decode(formats ...string) Setting { return Option("decode", formats...).InSQL("format") }

// Encode returns the setting that selects the format of a sink.
func Encode(formats ...string) Setting { return Option("encode", formats...).InSQL("format") }

// List makes the values the items of one list.
func (x Setting) List() Setting {
	x.isList = true
	return x
}

// Where adds words that help to find the setting in a YAML file, such as "under decode". SQL needs none, because a
// table has a single list of options.
func (x Setting) Where(words string) Setting {
	x.where = words
	return x
}

// InSQL gives the setting another path in SQL.
func (x Setting) InSQL(path string) Setting {
	x.sqlPath = strings.Split(path, ".")
	return x
}

// InGo gives the setting's text in Go, with qualified identifiers such as "file.Source.Rotate(true)". Call it for every
// setting that a message may recommend to a pipeline in Go.
func (x Setting) InGo(text string) Setting {
	x.inGo = text
	return x
}

// Spell implements Phrase.
func (x Setting) Spell(s Speller) string {
	switch {
	case s.Language == SQL:
		return x.sql()
	case s.Language == Go && x.inGo != "":
		return x.inGo
	case x.where != "":
		return x.yaml() + " " + x.where
	}
	return x.yaml()
}

func (x Setting) String() string { return x.Spell(Speller{}) }

func (x Setting) yaml() string {
	if len(x.values) == 0 {
		return strings.Join(x.path, ".")
	}
	var values []string
	for _, v := range x.values {
		values = append(values, yamlScalar(v, x.isList || len(x.path) > 1))
	}
	value := strings.Join(values, " or ")
	if x.isList {
		value = "[" + strings.Join(values, ", ") + "]"
	}
	return strings.Join(x.path, ": {") + ": " + value + strings.Repeat("}", len(x.path)-1)
}

// yamlScalar quotes a value that YAML or a reader could misread. inFlow says that it is between brackets or braces.
func yamlScalar(v string, inFlow bool) string {
	quoted := strconv.Quote(v)
	switch {
	case slices.Contains([]string{"", ".", "~", "null"}, strings.ToLower(v)),
		len(quoted) > len(v)+2,
		strings.ContainsAny(v[:1], "-?:[]{}#&*!|>'%@`"),
		strings.ContainsAny(v, ", "),
		strings.HasSuffix(v, ":"),
		inFlow && strings.ContainsAny(v, "[]{}"):
		return quoted
	}
	return v
}

func (x Setting) sql() string {
	name := strings.Join(x.sqlPath, ".")
	if !x.global && len(x.sqlPath) > 2 { // the grammar of WITH allows at most two parts
		name = `"` + name + `"`
	}
	if len(x.values) == 0 {
		return name
	}
	var literals []string
	for _, v := range x.values {
		literals = append(literals, "'"+strings.ReplaceAll(v, "'", "''")+"'")
	}
	separator := " or "
	switch {
	case x.isList && x.global:
		separator = ", "
	case x.isList:
		separator = ", " + name + " = "
	}
	text := name + " = " + strings.Join(literals, separator)
	if x.global {
		return "SET " + text
	}
	return text
}

// Set returns the advice to apply a setting, as an imperative phrase.
func Set(x Setting) Phrase { return set{x} }

type set struct{ setting Setting }

func (a set) Spell(s Speller) string {
	x := a.setting
	switch {
	case s.Language == SQL && x.global && len(x.values) > 0: // the statement begins with the verb
		return x.Spell(s)
	case s.Language == Go && x.inGo != "":
		return "use " + x.inGo
	}
	return "set " + x.Spell(s)
}

func (a set) String() string { return a.Spell(Speller{}) }

// Under names the setting in which something is to be listed, with a preposition.
func Under(x Setting) Phrase {
	return Of("%s %s", ByLanguage{YAML: "under", SQL: "in the option", Go: "in"}, x)
}
