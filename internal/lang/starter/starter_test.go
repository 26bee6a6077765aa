package starter

import (
	"strings"
	"testing"

	"github.com/tridentd/tridentd/internal/lang/pipeline"
	"github.com/tridentd/tridentd/internal/lang/sql"
	"github.com/tridentd/tridentd/internal/lang/yaml"
)

func TestAColumnGetsTheNarrowestTypeThatLosesNothing(t *testing.T) {
	for _, c := range [][3]string{
		{"n", "1|-2|", "int"},
		{"n", "1|2.50", "decimal"},
		{"n", "1|2e-3", "float"},
		{"n", "0.1234567|0.10000000000000001", "float"},
		{"n", "0.12345678901234567890", "decimal"},
		{"n", "1e400", "decimal"},
		{"zip", "01067|20095", "string"},
		{"phone", "+4144|+4145", "string"},
		{"id", "123456789012345678901234", "string"},
		{"paid", "true|false", "bool"},
		{"at", "2026-01-31 10:00:00|2026-02-01", "timestamp"},
		{"day", "13/01/2026|01/02/2026", "timestamp%d/%m/%Y"},
		{"day", "01/13/2026 10:00|01/02/2026 11:30", "timestamp%m/%d/%Y %H:%M"},
		{"day", "03/04/2026", "string"},
		{"createdAt", "1735689600000", "timestamp_ms"},
		{"bytes", "1735689600", "int"},
		{"n", "|", ""},
	} {
		var rows [][]string
		for text := range strings.SplitSeq(c[1], "|") {
			rows = append(rows, []string{text})
		}
		fields, _ := FromCSV([]string{c[0]}, rows, asWritten)
		if got := fields[0].Type + fields[0].Layout; got != c[2] {
			t.Errorf("%s of %s: %q, want %q", c[0], c[1], got, c[2])
		}
	}
}

func asWritten(_, cell []byte) ([]byte, error) { return cell, nil }

func TestASpellingThatTextHoldsDoesNotBecomeNull(t *testing.T) {
	rows := [][]string{{"NA", "1", "-", "1", "NULL"}, {"US", "NA", "1", "-", "2"}, {"US", "1", "NA", "2", "3"}}
	fields, nulls := FromCSV([]string{"country", "amount", "both", "dash", "n"}, rows, asWritten)
	var types []string
	for _, f := range fields {
		types = append(types, f.Type)
	}
	if got := strings.Join(append(types, nulls...), " "); got != "string string string string int NULL" {
		t.Errorf("the types and nulls are %s", got)
	}
	if note := fields[1].Note.yaml; !strings.Contains(note, `null_values: ["NA"]`) || !strings.Contains(note, "country") {
		t.Errorf("the note is %q", note)
	}
}

func TestThePipelineIsValidWhenAColumnIsNamedLikeAMemberOfAnother(t *testing.T) {
	p := fromFile("csv")
	p.Fields, _ = FromCSV([]string{"a.b", "a"}, [][]string{{"1", "2"}}, asWritten)
	checkBothLanguages(t, p)
}

func fromFile(format string) *Pipeline {
	paths := Setting{Name: "paths", Values: []string{Literal("it's ${a}")}, List: true}
	return &Pipeline{Name: "p", File: "p.yaml", Connector: Setting{Name: "file", Below: []Setting{paths}}, Decode: Setting{Name: format}}
}

func checkBothLanguages(t *testing.T, p *Pipeline) {
	t.Helper()
	for name, text := range map[string][]byte{"p.yaml": p.Text(), "p.sql": p.SQL()} { // order: each is checked
		parse := yaml.Parse
		if strings.HasSuffix(name, ".sql") {
			parse = sql.Parse
		}
		if _, err := parse(name, text, pipeline.Options{}); err != nil {
			t.Errorf("%v\n%s", err, text)
		}
	}
}

func TestAFieldWithAVeryLongNameIsCountedAndNotListed(t *testing.T) {
	long := strings.Repeat("a", 2000)
	fromCSV, _ := FromCSV([]string{long, "n"}, [][]string{{"1", "2"}}, asWritten)
	for format, fields := range map[string][]*Field{
		"csv":  fromCSV,
		"json": FromJSON([][]byte{[]byte(`{"` + long + `":1,"n":2}`)}),
	} {
		p := fromFile(format)
		p.Fields = fields
		text := string(p.Text())
		checkBothLanguages(t, p)
		if !strings.Contains(text, "# and 1 more") || !strings.Contains(text, "total: sum(n)") {
			t.Errorf("%s: the file is\n%s", format, text)
		}
	}
}

func FuzzThePipelineForAnyJSONIsValid(f *testing.F) {
	f.Add(`{"a":1,"b":{"c":"x"},"in":2.5,"_offset":3}`, `{"b":1,"a b":"\n# ${X}"}`)
	f.Add(`{"_key":1.5,"null":"a","at":"2026-01-01"}`, `{"null":"a","x.y":1,"_headers":{"h":1}}`)
	f.Add(`{"a\"b":1.5,"k":"v"}`, `{"k":"v","l":[{}]}`)
	f.Add(`{"user":"a","order":1.5,"Left":2,"time":1735689600,"end":"13/01/2026","a":{"ts":1735689600}}`, `{"user":"a","${x}":1}`)
	f.Add(`[]`, `{"a":null}`)
	f.Fuzz(func(t *testing.T, a, b string) {
		p := fromFile("json")
		p.Fields = FromJSON([][]byte{[]byte(a), []byte(b)})
		checkBothLanguages(t, p)
	})
}
