package values

import (
	"strings"
	"testing"

	"github.com/tridentd/tridentd/internal/test/aged"
	"github.com/tridentd/tridentd/txstate"
)

func TestAMissingFieldGetsItsDefault(t *testing.T) {
	inEachFormat(t, "2.5", func(t *testing.T, p project, source string) {
		want := "14"
		switch {
		case strings.Contains(source, "'json'"): // it has a third record
			want = "21"
		case strings.Contains(source, "'debezium'"):
			want = "0"
		}
		p.expectSum(summing("sepalLength text, n int DEFAULT 3 + 4", source, "coalesce(n, 0)"), want)
	})
}

// The rows of a table and of a stream must equal the defaults as a query computes them.
func TestDefaultsOfEachType(t *testing.T) {
	defaults := [][2]string{
		{"boolean", "true"},
		{"numeric(5,1)", "1.26"},
		{"real", "0.1"},
		{"text", "''"},
		{"char(3)", "'a'"},
		{"bytea", `'\x00ff'`},
		{"date", "'2026-03-01'"},
		{"timestamptz", "'2026-03-01 10:00+01'"},
		{"time", "'04:05'"},
		{"interval", "'1 month 2 hours'"},
		{"jsonb", `'{"a": 1.0}'`},
		{"text[]", "'{}'"},
		{"int[]", "ARRAY[1, NULL]"},
		{"uuid", "'A0EEBC99-9C0B-4EF8-BB6D-6BB9BD380A11'"},
		{"int", "NULL"},
	}
	var columns, checks []string
	for i, d := range defaults {
		name := string(rune('a' + i))
		columns = append(columns, name+" "+d[0]+" DEFAULT "+d[1])
		checks = append(checks, "("+name+" IS NOT DISTINCT FROM ("+d[1]+")::"+d[0]+")::int")
	}
	for _, id := range []string{"id int, ", "id int PRIMARY KEY, "} {
		p := newProject(t)
		p.write("in", `{"id":1}`+"\n")
		const source = "connector = 'file', paths = 'in', format = 'json', types.h = 'timestamp_s'"
		p.expectSum(summing(id+strings.Join(columns, ", "), source, strings.Join(checks, " + ")), "15")
	}
}

func TestWhichRecordsGetADefault(t *testing.T) {
	t.Parallel()
	const json = "connector = 'file', paths = 'in', format = 'json'"
	p := newProject(t)
	p.write("in", strings.Join([]string{`{"a":{"n":1}}`, `{"a":{"n":null}}`, `{"a":null}`, `{"a":{}}`, `{}`, ""}, "\n"))
	p.expectSum(summing(`"a.n" int DEFAULT 10`, json, `"a.n"`), "21")
	p.expectSum(summing(`n int DEFAULT 10`, json, "n")+"; ALTER TABLE t ALTER n SET DEFAULT 2", "10")
	p.expectSum(summing(`n int DEFAULT 1, unread timestamptz DEFAULT now()`, json, "n"), "5")

	p.write("in", "id,n\n1,\n")
	const csv = "connector = 'file', paths = 'in', format = 'csv', optional_columns = 'm'"
	p.expectSum(summing("n int DEFAULT 10, m int DEFAULT 1", csv, "coalesce(n, 0) + m"), "1")
}

// The test follows the remedy.
func TestADefaultThatIsNotAConstant(t *testing.T) {
	t.Parallel()
	const source, count = "connector = 'file', paths = '*.jsonl', format = 'json'", "(c IS NULL)::int"
	p := newProject(t)
	p.write("1.jsonl", `{"c":"2026-03-01"}`+"\n")
	p.run(0, summing("c timestamptz DEFAULT now()", source, count))
	p.write("2.jsonl", "{}\n")
	expectText(t, p.run(exitStopped, summing("c timestamptz DEFAULT now()", source, count)), "lacks the field c", "remove the DEFAULT")
	p.run(0, summing("c timestamptz", source, count))
	expectText(t, p.exits(0, "query", "v", "--format", "csv"), "sum\n1\n")
}

func TestAnUpgradeAppliesIgnoredDefaults(t *testing.T) {
	t.Parallel()
	const source = "connector = 'file', paths = 'in', format = 'json'"
	p := newProject(t)
	p.write("in", `{"n":2}`+"\n{}\n")
	p.expectSum(summing("n int", source, "n"), "2")
	aged.Store(t, p.path("data/p"), "p", txstate.Semantics9, nil)
	p.run(0, summing("n int DEFAULT 1", source, "n"))
	expectText(t, p.exits(0, "query", "v", "--format", "csv"), "sum\n3\n")
}
