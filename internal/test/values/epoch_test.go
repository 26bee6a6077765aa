package values

import "testing"

// The test follows the remedies.
func TestAnIntegerThatIsNotMillisecondsNeedsASetting(t *testing.T) {
	const source = "connector = 'file', paths = 'in', format = 'json'"
	for _, c := range []struct{ typ, sent, option string }{
		{"timestamptz", "1772442000", `"types.c" = 'timestamp_s'`},
		{"timestamp", "20260302", `"types.c.layout" = '%Y%m%d'`},
		{"timestamp", "20260302090000", `"types.c.layout" = '%Y%m%d%H%M%S'`},
		{"date", "20260302", `"types.c.layout" = '%Y%m%d'`},
		{"date", "1772442000", `"types.c" = 'timestamp_s'`},
	} {
		t.Run(c.typ+" "+c.sent, func(t *testing.T) {
			t.Parallel()
			p := newProject(t)
			p.write("in", `{"c":`+c.sent+"}\n")
			const day = "to_char(c, 'YYYYMMDD')::int"
			expectText(t, p.run(exitStopped, summing("c "+c.typ, source, day)), c.option)
			p.run(0, summing("c "+c.typ, source+", "+c.option, day))
			expectText(t, p.exits(0, "query", "v", "--format", "csv"), "sum\n20260302\n")
		})
	}
}

func TestStatingMillisecondsIsNoEdit(t *testing.T) {
	t.Parallel()
	const source, year = "connector = 'file', paths = '*.jsonl', format = 'json'", "extract(year FROM c)"
	p := newProject(t)
	p.write("1.jsonl", `{"c":1772442000000}`+"\n")
	p.run(0, summing("c timestamptz", source, year))
	p.write("2.jsonl", `{"c":40000000000}`+"\n")
	p.run(exitStopped, summing("c timestamptz", source, year))
	p.run(0, summing("c timestamptz", source+", types.c = 'timestamp_ms'", year))
	expectText(t, p.exits(0, "query", "v", "--format", "csv"), "sum\n3997\n") // 2026 and 1971
}
