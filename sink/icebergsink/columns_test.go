//go:build realiceberg

package icebergsink

import (
	"slices"
	"testing"

	"github.com/apache/iceberg-go"
	"github.com/apache/iceberg-go/table"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/test/icebergtest"
	"github.com/tridentd/tridentd/sink/filesink"
)

// expect compares the rows that pyiceberg reads with some others.
func (r *rig) expect(rows ...string) {
	r.Helper()
	r.equal(icebergtest.Rows(r, r.cfg.Catalog, r.cfg.Table, ""), rows)
}

func TestRenamedAndDroppedColumns(t *testing.T) {
	r := newRig(t, kinds["deletes"], unpartitioned)
	r.start()
	r.deliver(recordsFrom(`{"id":1,"n":1}`, `{"id":2,"n":2}`))
	r.python(`t.update_schema().rename_column("n", "total").rename_column("id", "key").commit()`)
	r.deliver(recordsFrom(`{"id":1,"n":3}`))
	r.start()
	r.deliver(recordsFrom(`{"id":3,"n":4}`))
	r.expect(`{"key":1,"city":null,"total":3}`, `{"key":2,"city":null,"total":2}`, `{"key":3,"city":null,"total":4}`)

	r.cfg.Columns = append(r.cfg.Columns, filesink.Column{Name: "total", Type: filesink.TypeInt})
	_, err := r.restart()
	r.refused(err, batch.CodeConfiguration, "only the column total for both n and total")
	r.cfg.Columns = r.cfg.Columns[:3]

	r.python(`t.update_schema().delete_column("total").commit()`)
	_, err = r.restart()
	r.refused(err, batch.CodeConfiguration, "has lost the column n")
	r.set("tridentd.columns.p/out", `{"city":2,"id":1}`) // the remedy
	r.start()
	r.deliver(recordsFrom(`{"id":3,"n":5}`))
	r.expect(`{"key":1,"city":null,"n":null}`, `{"key":2,"city":null,"n":null}`, `{"key":3,"city":null,"n":5}`)
}

func TestPartitionsWithNamesThatAvroForbids(t *testing.T) {
	eachKind(t, func(r *rig) {
		r.cfg.Columns[1].Name = "event-type"
		r.cfg.Columns[2].Name = "1 größe"
		r.cfg.PartitionBy = `"event-type", truncate(10, "1 größe")`
		rows := []string{
			`{"id":1,"event-type":"a","1 größe":11}`, `{"id":2,"event-type":"a","1 größe":12}`,
			`{"id":3,"event-type":"a","1 größe":13}`, `{"id":4,"event-type":"b","1 größe":24}`,
		}
		r.start()
		r.deliver(recordsFrom(rows...))
		r.start()
		r.deliver(recordsFrom(rows[0]))
		if r.cfg.Key == nil {
			rows = append(rows, rows[0])
		}
		r.expect(rows...)
		r.equal(icebergtest.Rows(r, r.cfg.Catalog, r.cfg.Table, `"event-type" = 'b'`), rows[3:4])
	})
}

func (r *rig) addColumns(columns ...iceberg.NestedField) {
	r.Helper()
	schema := r.load().Schema()
	wider := iceberg.NewSchema(schema.ID+1, slices.Concat(schema.Fields(), columns)...)
	r.update(table.NewAddSchemaUpdate(wider), table.NewSetCurrentSchemaUpdate(-1))
}

func TestColumnsWithDefaults(t *testing.T) {
	r := newRig(t, kinds["vectors"], unpartitioned, func(c *Config) { c.Columns = c.Columns[:1] })
	r.start()
	r.addColumns(
		iceberg.NestedField{ID: 10, Name: "a", Type: iceberg.Int64Type{}, Required: true, InitialDefault: 1, WriteDefault: 2},
		iceberg.NestedField{ID: 11, Name: "b", Type: iceberg.StringType{}, InitialDefault: "old"},
		iceberg.NestedField{ID: 12, Name: "c", Type: iceberg.BinaryType{}, WriteDefault: "00ff"},
		iceberg.NestedField{ID: 13, Name: "d", Type: iceberg.TimestampType{}, WriteDefault: "2020-01-02T03:04:05"},
		iceberg.NestedField{ID: 14, Name: "e", Type: iceberg.DecimalTypeOf(5, 2), WriteDefault: "-1.50"},
	)
	r.deliver(recordsFrom(`{"id":1}`, `{"id":2}`))
	const defaults = `"a":2,"b":null,"c":"00ff","d":"2020-01-02T03:04:05","e":"-1.50"}`
	r.expect(`{"id":1,`+defaults, `{"id":2,`+defaults)
}
