package values

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
)

func TestOptionsOfNestedColumns(t *testing.T) {
	t.Parallel()
	b, p := newBroker(t), newProject(t)
	b.send(
		kgo.KeyStringRecord(`{"at":120}`, `{"m":{"id":1,"gone":false,"at":60,"type":180,"in":{"at":"02/03/2026 10"}}}`),
		kgo.KeyStringRecord(`{"at":120}`, `{"m":{"id":2,"gone":true,"at":60}}`))
	p.run(0, b.connection()+`CREATE TABLE t ("m.id" int PRIMARY KEY, "m.gone" boolean, "m.at" timestamptz,
			"_key.at" timestamp, "m.type" timestamp, "m.in.at" timestamptz)
		WITH (connector = 'kafka', topics = 'rows', format = 'json', decode_key = 'json', remove = 'm.gone',
			event_time = 'm.at', "types.m.at" = 'timestamp_s', types."_key.at" = 'timestamp_s', "types.m.type" = 'timestamp_s',
			"types.m.in.at.layout" = '%d/%m/%Y %H', "types.m.in.at.zone" = 'Europe/Oslo')`)
	p.selects(`SELECT "m.at"::time, "_key.at"::time, "m.type"::time, "m.in.at"::text FROM t`,
		"00:01:00,00:02:00,00:03:00,2026-03-02 09:00:00+00")
}

// Change events have no nested columns, but a name can have a dot, as after the transform Flatten.
func TestOptionsOfDottedColumnsInChangeEvents(t *testing.T) {
	t.Parallel()
	p := newProject(t)
	p.write("1.jsonl", `{"op":"c","source":{},"after":{"id":2,"m.price":"BNI=","m.new":7}}`+"\n")
	p.run(0, `CREATE TABLE t (id int PRIMARY KEY, "m.price" numeric, "m.old" int)
		WITH (connector = 'file', paths = '*.jsonl', format = 'debezium',
			"scales.m.price" = 2, "debezium.renamed.m.old" = 'm.new')`)
	p.selects("TABLE t", "2,12.34,7")
}
