package waiting

import (
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/test/testenv"
	"github.com/tridentd/tridentd/spec"
)

// undrawn has the settings that no edit of TestRandomSettings changes in some languages.
var undrawn = map[string]string{
	// These languages cannot spell them.
	"dedup: Last":                 "sql",
	"expiring copy: Retention":    "go yaml",
	"interval join: NewCondition": "go",
	"interval join: On":           "go sql",
	"interval join: Window":       "sql",
	"interval join: Within":       "sql",
	"join: Clock":                 "sql",
	"join: On":                    "go sql",
	"join: Range":                 "go yaml",
	"join: TTL":                   "sql",
	"keyed windows: ByBatch":      "sql",
	"keyed windows: Every":        "sql",
	"keyed windows: N":            "sql",
	"keyed windows: Trailing":     "sql",
	"state.Window: ByBatch":       "sql",
	"topn: IgnoresRanks":          "go sql",
	"topn: Offset":                "sql",
	"ttl: Merge":                  "sql",

	// In these, the results would depend on the clock. TestEditsOfEarlyResults edits it.
	"early results: Interval": "yaml sql",

	// Closes is drawn, but the operator that it selects does not show it. The others need updating input, which no
	// operator of the test has.
	"topn: AppendOnly":      "go yaml sql",
	"topn: Closes":          "go yaml sql",
	"topn: Gap":             "go yaml sql",
	"topn: Ends":            "go yaml sql",
	"topn: AllowedLateness": "go yaml sql",
}

// settinglessKind declares only its name, so no edit can change a setting of it. It also needs updating input.
const settinglessKind = "dedup of changes"

// coverageSeeds is the number of seeds whose edits must change every setting. A full run has more.
const coverageSeeds = 1200

// A new field of an operator fails this test until TestRandomSettings edits it.
func TestRandomSettingsEditsEverySetting(t *testing.T) {
	s := newSite(t)
	compiled := map[string]operatorFields{}
	fieldsOf := func(language string, v variant) operatorFields {
		key := language + " " + v.String()
		if compiled[key] == nil {
			compiled[key] = describeOperators(s.compile(language, v))
		}
		return compiled[key]
	}
	isDrawn := map[string]bool{}
	editedIn := map[string]map[string]bool{} // by setting and language
	for seed := range uint64(coverageSeeds) {
		tr := drawTrial(seed)
		was, is := fieldsOf(tr.language, tr.was), fieldsOf(tr.language, tr.is)
		for op, fields := range was {
			isDrawn[op] = true
			for field, before := range fields {
				name := op + ": " + field
				if editedIn[name] == nil {
					editedIn[name] = map[string]bool{}
				}
				if is[op] != nil && is[op][field] != before {
					editedIn[name][tr.language] = true
				}
			}
		}
	}
	for _, name := range slices.Sorted(maps.Keys(editedIn)) {
		lacking := slices.DeleteFunc(slices.Clone(languages), func(language string) bool { return editedIn[name][language] })
		if got := strings.Join(lacking, " "); got != undrawn[name] {
			t.Errorf("%s is never edited in %q; want %q", name, got, undrawn[name])
		}
	}
	for _, kind := range declaredKinds(s) {
		if !isDrawn[kind] && kind != settinglessKind {
			t.Errorf("the operator %s is never drawn", kind)
		}
	}
}

func (s *site) compile(language string, v variant) *plan.Plan {
	s.t.Helper()
	s.program = nil
	s.spell(language, v)
	var p *engine.Pipeline
	if s.program != nil {
		p = s.pipeline()
	} else {
		file, err := spec.Parse(s.path(s.name), []byte(s.text), spec.Options{})
		s.check(err)
		p = engine.FromSpec(file)
	}
	compiled, err := p.Plan()
	s.check(err)
	return compiled
}

// operatorFields has the values of settings, by operator and by field. A zero value is empty.
type operatorFields map[string]map[string]string

// describeOperators returns the settings of a plan's operators and windows. An operator is named after the kind that it
// has declared, or else after its package.
func describeOperators(p *plan.Plan) operatorFields {
	all := operatorFields{}
	for _, e := range p.Exchanges {
		if rows := e.Rows(); rows != nil && rows.Schema.Window != nil {
			all["state.Window"] = addFields(map[string]string{}, reflect.ValueOf(rows.Schema.Window))
		}
		op := e.NewOperator()
		if op == nil {
			continue
		}
		name, _, _ := strings.Cut(strings.TrimPrefix(reflect.TypeOf(op).String(), "*"), ".")
		if name == "aggregate" { // it belongs to the view, and has the settings of its input
			continue
		}
		fields := addFields(map[string]string{}, reflect.ValueOf(op))
		if declared := e.OwnState().Settings; declared != nil {
			name = strings.Trim(declared[0].Value, `"`)
			for _, setting := range declared[1:] {
				fields[setting.Name] = setting.Value
			}
		}
		if len(fields) > 0 {
			all[name] = fields
		}
	}
	return all
}

// addFields adds the exported fields of a struct, except for those that plan.SettingsOf leaves out. An operator that
// wraps another has the settings of that one.
func addFields(settings map[string]string, v reflect.Value) map[string]string {
	v = reflect.Indirect(v)
	if v.Kind() != reflect.Struct {
		return settings
	}
	for field, value := range v.Fields() {
		switch name := field.Name; {
		case field.Tag.Get("edit") == "-":
		case field.Anonymous:
			addFields(settings, value)
		case !field.IsExported():
		case value.IsZero():
			settings[name] = ""
		case value.Kind() == reflect.Func:
			settings[name] = "a function"
		default:
			settings[name] = fmt.Sprint(reflect.Indirect(value))
		}
	}
	return settings
}

var declaredKind = regexp.MustCompile(`plan\.SettingsOf\("([^"]+)"`)

// declaredKinds lists the kinds of all operators that declare their settings.
func declaredKinds(s *site) (kinds []string) {
	root, err := testenv.Root()
	s.check(err)
	s.check(filepath.WalkDir(filepath.Join(root, "internal", "op"), func(path string, _ fs.DirEntry, err error) error {
		if err != nil || filepath.Ext(path) != ".go" {
			return err
		}
		code, err := os.ReadFile(path)
		for _, match := range declaredKind.FindAllSubmatch(code, -1) {
			kinds = append(kinds, string(match[1]))
		}
		return err
	}))
	if len(kinds) == 0 {
		s.t.Fatal("no operator declares its settings")
	}
	return kinds
}
