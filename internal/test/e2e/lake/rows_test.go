//go:build realiceberg

package lake_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/test/e2e"
)

func TestEveryTypeKeepsItsPrecision(t *testing.T) {
	t.Parallel()
	var selected, columns, values, nulls []string
	for i, c := range []struct{ sql, iceberg, value string }{
		{"true", "boolean", "true"},
		{"(-32768)::smallint", "int", "-32768"},
		{"2147483647", "int", "2147483647"},
		{"9223372036854775807", "long", "9223372036854775807"},
		{"0.1::real", "float", "0.10000000149011612"},
		{"0.1::float8", "double", "0.1"},
		{"'-Infinity'::float8", "double", `"-inf"`},
		{"'NaN'::real", "float", `"nan"`},
		{"(-1.5)::numeric(5,2)", "decimal(5, 2)", `"-1.50"`},
		{"1234567890123456789012345678.0123456789::numeric(38,10)", "decimal(38, 10)", `"1234567890123456789012345678.0123456789"`},
		{"round(10 / 3.0, 4)", "decimal(38, 4)", `"3.3333"`},
		{`'é "a"/'`, "string", `"é \"a\"/"`},
		{"'ab'::varchar(5)", "string", `"ab"`},
		{`'\x00ff'::bytea`, "binary", `"00ff"`},
		{"date '0001-01-01'", "date", `"0001-01-01"`},
		{"time '23:59:59.999999'", "time", `"23:59:59.999999"`},
		{"timestamp '9999-12-31 23:59:59.999999'", "timestamp", `"9999-12-31T23:59:59.999999"`},
		{"timestamptz '1969-12-31 23:59:59.000001'", "timestamptz", `"1969-12-31T22:59:59.000001+00:00"`},
		{"interval '1 month 2 seconds'", "string", `"1 mon 00:00:02"`},
		{"'a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11'::uuid", "uuid", `"a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11"`},
		{`'"1"'::jsonb`, "string", `"\"1\""`},
		{`'null'::jsonb`, "string", `"null"`},
		{`'{"a":  1.50}'::json`, "string", `"{\"a\":  1.50}"`},
		{"ARRAY[1, NULL]", "list<int>", "[1,null]"},
		{"ARRAY[1.5]::numeric(3,1)[]", "list<decimal(3, 1)>", `["1.5"]`},
		{`ARRAY['\x01'::bytea]`, "list<binary>", `["01"]`},
		{"ARRAY[date '2026-01-31']", "list<date>", `["2026-01-31"]`},
		{`ARRAY['[1]'::jsonb, 'null']`, "list<string>", `["[1]","null"]`},
	} {
		name := fmt.Sprint("c", i)
		selected = append(selected, "(CASE WHEN page = 'x' THEN "+c.sql+" END)"+castOf(c.sql)+" AS "+name)
		columns = append(columns, name+" "+c.iceberg)
		values = append(values, `"`+name+`":`+c.value)
		nulls = append(nulls, `"`+name+`":null`)
	}
	l := shop(t, "SET timezone = 'Europe/Oslo';\n", into("typed", "", "SELECT "+strings.Join(selected, ", ")+" FROM clicks"))
	l.Put("clicks.jsonl", e2e.Lines(`{"page":"x"}`, `{"page":"y"}`))
	l.Run(0)
	l.hasColumns("shop.typed", strings.Join(columns, ", "))
	l.has("shop.typed", "{"+strings.Join(values, ",")+"}", "{"+strings.Join(nulls, ",")+"}")
}

// castOf returns the cast to a numeric that ends an expression, because CASE drops the precision.
func castOf(expression string) string {
	if i := strings.Index(expression, "::numeric"); i >= 0 {
		return expression[i:]
	}
	return ""
}

func TestQueriesUpsertAndDelete(t *testing.T) {
	t.Parallel()
	l := shop(t,
		into("revenue", ", partition_by = 'shop'", revenueQuery),
		into("copy", ", format_version = 3, partition_by = 'bucket(2, id), shop'", "SELECT * FROM orders WHERE amount > 0"),
		into("keyless", "", "SELECT shop FROM orders WHERE amount > 0"),
		into("floats", "", "SELECT amount / 2.0::float8 AS half, count(*) AS n FROM orders WHERE amount > 0 GROUP BY 1"),
		into("total", "", "SELECT count(*) AS n FROM orders WHERE amount > 0"),
		into("changes", ", changes.op = 'op'", "SELECT id, amount FROM orders WHERE id = 2"),
	)
	l.Run(0)
	l.Put("orders2.jsonl", e2e.Lines(
		`{"id":1,"shop":"../c","amount":4}`, `{"id":2,"shop":"b","amount":0}`, `{"id":3,"shop":"../c","amount":4}`,
		`{"id":4,"shop":null,"amount":1}`))
	l.Run(0)

	l.has("shop.revenue", `{"shop":"../c","total":8}`)
	l.has("shop.copy", `{"id":1,"shop":"../c","amount":4}`, `{"id":3,"shop":"../c","amount":4}`, `{"id":4,"shop":null,"amount":1}`)
	l.has("shop.changes", `{"op":"insert","id":2,"amount":6}`, `{"op":"delete","id":2,"amount":6}`, `{"op":"insert","id":2,"amount":0}`)
	if got := l.rows("shop.copy", "shop = '../c' and id = 3"); len(got) != 1 {
		t.Errorf("a filter finds %q", got)
	}
	for table, want := range map[string][]string{
		"keyless": {`{"shop":"../c"`, `{"shop":"../c"`, `{"shop":null`},
		"floats":  {`{"half":0.5,"n":1`, `{"half":2.0,"n":2`},
		"total":   {`{"n":3`},
	} {
		var got []string
		for _, row := range l.rows("shop."+table, "") {
			row, _, _ = strings.Cut(row, `,"tridentd_key"`)
			got = append(got, row)
		}
		if !slices.Equal(got, want) {
			t.Errorf("%s has %q, want %q", table, got, want)
		}
	}
	if code, said := l.Verify(); code != 0 {
		t.Errorf("replay --verify: exit %d\n%s", code, said)
	}
}

func TestYAML(t *testing.T) {
	t.Parallel()
	l := embedded(e2e.NewJob(t, nil, `pipeline: shop
sources:
  orders: {file: {paths: ["*.json"]}, decode: json, types: {id: int, amount: decimal, at: timestamp}}
sinks:
  latest:
    from: orders
    iceberg:
      catalog: lake
      table: shop.latest
      columns: [id, amount, at]
      key: id
      delete_if: amount == 0
      scale: 2
      partition_by: day(at)
      create_table: true
`))
	const at = `"at":"2026-01-31T10:00:00Z"}`
	l.Put("1.json", e2e.Lines(`{"id":1,"amount":1,`+at, `{"id":2,"amount":2,`+at, `{"id":1,"amount":1.5,`+at))
	l.Run(0)
	l.Put("2.json", e2e.Lines(`{"id":2,"amount":0,`+at))
	l.Run(0)
	l.has("shop.latest", `{"id":1,"amount":"1.50","at":"2026-01-31T10:00:00+00:00"}`)

	l.Put("3.json", e2e.Lines(`{"id":3,"amount":0.001,`+at))
	l.HaltsWith(batch.CodeBadRecord).Says("3.json", "amount")
}

// A row that Iceberg cannot hold is rejected in its own batch. Its later delete must not stop the sink.
func TestAnUnfitRowIsABadRecord(t *testing.T) {
	t.Parallel()
	l := embedded(e2e.SQLJob(t, `SET dead_letters.file.dir = 'dead';
SET on_bad_record = 'dead_letter';
CREATE TABLE days (id int PRIMARY KEY, day date NOT NULL) WITH (connector = 'file', paths = '*.csv', format = 'csv');
`+into("counts", "", "SELECT day, count(*) AS n FROM days GROUP BY day")))
	l.Put("1.csv", e2e.Lines("id,day", "1,2026-01-31", "2,infinity"))
	l.Run(0)
	l.Tells(l.Succeeds("deadletters", "--format", "json"), "cannot be infinite")
	l.has("shop.counts", `{"day":"2026-01-31","n":1}`)
	l.Put("2.csv", e2e.Lines("id,day", "2,2026-01-31"))
	l.Run(0)
	l.has("shop.counts", `{"day":"2026-01-31","n":2}`)
}

func TestDeletesByEachTypeOfKey(t *testing.T) {
	t.Parallel()
	const key = `date '2026-01-01' + amount AS d, timestamp '2026-01-01' + amount * interval '1.5 seconds' AS ts,
  timestamptz '2026-01-01' + amount * interval '1 hour' AS tz, (amount * 0.5)::numeric(9,2) AS n, shop::bytea AS b,
  md5(shop)::uuid AS u, time '10:00' + amount * interval '1 second' AS t, to_jsonb(shop) AS j,
  amount * interval '1 day' AS i, amount > 5 AS large`
	l := shop(t, "SET timezone = 'Asia/Tokyo';\n", into("counts", ", key = 'd, ts, tz, n, b, u, t, j, i, large'",
		"SELECT "+key+", count(*) AS orders FROM orders GROUP BY 1, 2, 3, 4, 5, 6, 7, 8, 9, 10"))
	l.Run(0)
	l.Put("orders2.jsonl", e2e.Lines(`{"id":1,"shop":"b","amount":6}`))
	l.Run(0)
	if rows := l.rows("shop.counts", ""); len(rows) != 1 || !strings.Contains(rows[0], `"orders":2`) {
		t.Errorf("the table has %q", rows)
	}
}
