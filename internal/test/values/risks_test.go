package values

import (
	"fmt"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
)

// changeAt returns an event of PostgreSQL with a new row.
func changeAt(op, row string, lsn, millis int) string {
	return fmt.Sprintf(`{"op":%q,"after":%s,"source":{"table":"t","lsn":%d,"sequence":"[\"%[3]d\",\"%[3]d\"]","ts_ms":%d}}`,
		op, row, lsn, millis)
}

func TestRemediesForRisks(t *testing.T) {
	t.Parallel()
	const byID = "id int PRIMARY KEY, mail text, a numeric[]"
	large := `{"id":1,"mail":"a","a":[1` + strings.Repeat(",1", 100) + `]}`
	const small = `{"id":1,"mail":"b","a":null}`
	for risk, c := range map[string]struct{ columns, first, second string }{
		"other_key":   {"id int, mail text PRIMARY KEY", changeAt("c", large, 10, 1), changeAt("u", small, 20, 2)},
		"null_arrays": {byID, changeAt("c", large, 10, 1), changeAt("u", small, 20, 2)},
		"new_log":     {"id int PRIMARY KEY, mail text", changeAt("c", large, 20, 1), changeAt("u", small, 10, 2)},
	} {
		t.Run(risk, func(t *testing.T) {
			t.Parallel()
			p := newProject(t)
			b := newBroker(t)
			client := b.client(kgo.DefaultProduceTopic("rows"))
			for _, event := range []string{c.first, c.second} {
				check(t, client.ProduceSync(t.Context(), &kgo.Record{Key: []byte(`{"id":1}`), Value: []byte(event)}).FirstErr())
			}
			table := fmt.Sprintf("SET on_bad_record = 'skip'; CREATE TABLE t (%s) "+
				"WITH (connector = 'kafka', brokers = '%s', topics = 'rows', format = 'debezium'", c.columns, b.addr)
			setting := "accept_risks = '" + risk + "'"
			expectText(t, p.run(exitStopped, table+");"), setting)
			expectText(t, p.run(0, table+", "+setting+");"), "WARN")
			expectText(t, p.exits(0, "query", "t", "--format", "csv"), "b")
		})
	}
}

func TestASnapshotAfterARestoreSettlesTheNewLog(t *testing.T) {
	t.Parallel()
	p := newProject(t)
	source := newEvents(p, "plain")
	row := func(id, amount int) string { return fmt.Sprintf(`{"id":%d,"amount":%d,"note":"a"}`, id, amount) }
	source.add(changeAt("c", row(1, 1), 50, 1), changeAt("c", row(2, 2), 60, 2),
		strings.Replace(changeAt("r", row(1, 1), 55, 3), `"table"`, `"snapshot":"last","table"`, 1),
		changeAt("u", row(1, 5), 56, 4))
	p.run(0, ordersPipeline(source, ", snapshots = 'whole'"))
	p.expectOrders("1,5,a\n")
}

func TestRemediesForValuesInDoubt(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ typ, value, remedy, option, want string }{
		{"bytea", `"00112233aabbccdd"`, "binary", "binary = 'hex'", `\x00112233aabbccdd`},
		{"time", "36000000", `"types.c" = 'timestamp_ms'`, `"types.c" = 'timestamp_ms'`, "10:00:00"},
	} {
		p := newProject(t)
		source := newEvents(p, "plain")
		source.add(changeAt("c", `{"id":1,"c":`+c.value+`}`, 1, 1))
		table := "CREATE TABLE t (id int PRIMARY KEY, c " + c.typ + ") WITH (" + source.options
		const view = "); CREATE MATERIALIZED VIEW v AS SELECT id, c::text FROM t;"
		expectText(t, p.run(exitStopped, table+view), c.remedy)
		p.run(0, table+", "+c.option+view)
		expectText(t, p.exits(0, "query", "v", "--format", "csv"), c.want)
	}
}

func TestADeleteOfAMissingRowStopsATableWithoutAKey(t *testing.T) {
	t.Parallel()
	p := newProject(t)
	source := newEvents(p, "plain")
	source.add(changeAt("c", `{"a":1,"b":1}`, 1, 1), strings.Replace(changeAt("d", `{"a":1,"b":2}`, 2, 2), "after", "before", 1))
	table := "CREATE TABLE t (a int, b int) WITH (" + source.options
	expectText(t, p.run(exitStopped, table+");"), "no row like the old row", "new snapshot")
	p.run(0, table+", on_bad_record = 'skip');")
}

func TestSetConfigOfTheTimeZoneIsRefused(t *testing.T) {
	t.Parallel()
	p := newProject(t)
	const table = "CREATE TABLE t (a int PRIMARY KEY) WITH (connector = 'file', paths = 'none*.jsonl', format = 'json');"
	expectText(t, p.run(exitInvalid, "SELECT set_config('timezone', 'Asia/Tokyo', false);\n"+table), "write SET timezone")
	p.run(0, "SET timezone = 'Asia/Tokyo';\n"+table)
}
