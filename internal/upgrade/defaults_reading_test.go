package upgrade_test

import "testing"

// The stores have skipped the records that are bad today. The steps look only at the input.
func TestFieldsThatAreReadDifferentlyAreFound(t *testing.T) {
	t.Parallel()
	const (
		json     = "format = 'json'"
		csv      = "format = 'csv'"
		debezium = "format = 'debezium'"
	)
	for _, c := range []struct{ column, options, input, step string }{
		{"totalAmount int", json, `{"id":1,"totalAmount":2}`, "field-case"},
		{`"a.b" int`, json, `{"id":1,"a":{"B":2}}`, "field-case"},
		{"totalAmount int", debezium, `{"op":"c","after":{"id":1,"totalAmount":2}}`, "field-case"},
		{`"totalAmount" int`, json, `{"id":1,"totalAmount":2}`, ""},
		{`c int, "C" int`, json, `{"id":1,"C":2}`, ""},
		{"totalAmount int", csv, "id,totalAmount\n1,2", ""},
		{"total_amount int", json, `{"id":1,"totalAmount":2}`, "field-words"},
		{"deleted_at timestamp", json, `{"id":1}`, ""},

		{"c date", json, `{"id":1,"c":"2026-03-01T00:00:00+01:00"}`, "date-offsets"},
		{"c date[]", json, `{"id":1,"c":["2026-03-01 23:30:00-08"]}`, "date-offsets"},
		{"c date", csv, "id,C\n1,2026-03-01T00:00:00+01:00", "date-offsets"},
		{"c date", json + `, "types.c.zone" = 'Asia/Tokyo'`, `{"id":1,"c":"2026-03-01"}`, "date-offsets"},
		{"c date", json, `{"id":1,"c":"2026-03-01T12:00:00+01:00"}`, ""},
		{"c timestamptz", json, `{"id":1,"c":"2026-03-01T00:00:00+01:00"}`, ""},

		{"c timestamp", json, `{"id":1,"c":1772442000}`, "time-units"},
		{"c date", json, `{"id":1,"c":20514}`, "time-units"},
		{"c timestamp", json + ", types.c = 'timestamp_ms'", `{"id":1,"c":1772442000}`, ""},
		{"c timestamp", json, `{"id":1,"c":1772442000000}`, ""},
		{"c timestamp", json, `{"id":1,"c":"1970-01-21T00:00:00"}`, ""},
		{"c date", debezium, `{"op":"c","after":{"id":1,"c":20514}}`, ""},
	} {
		t.Run(c.column+" "+c.step, func(t *testing.T) {
			t.Parallel()
			p := newProject(t, "p.sql", "CREATE TABLE t (id int PRIMARY KEY, "+c.column+
				") WITH (connector = 'file', paths = 'f', on_bad_record = 'skip', "+c.options+");")
			p.put("f", c.input)
			p.run(nil)
			want := findings{}
			if c.step != "" {
				want[c.step] = []string{"t"}
			}
			p.expect(always(9), want)
		})
	}
}

func TestAStreamInYAMLIsFoundByItsInput(t *testing.T) {
	t.Parallel()
	p := newProject(t, "p.yaml", `
pipeline: p
sources:
  a: {file: {paths: [a]}, decode: json, types: {amount: int}}
streams:
  total: {from: a, steps: [{aggregate: {n: sum(amount)}}]}`)
	p.put("a", `{"Amount":2}`)
	p.run(nil)
	p.expect(always(9), findings{"field-case": {"a"}})
}

func TestTimesThatMoveToThePipelinesZoneAreFound(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]findings{"2026-03-01T00:30:00+01:00": {"local-times": {"t"}}, "2026-03-01 00:30": nil} {
		p := newProject(t, "p.sql", `SET timezone = 'Europe/Paris';
			CREATE TABLE t (id int PRIMARY KEY, at timestamp) WITH (connector = 'file', paths = 'f', format = 'json');`)
		p.put("f", `{"id":1,"at":"`+text+`"}`)
		p.run(nil)
		p.expect(always(10), want)
	}
}
