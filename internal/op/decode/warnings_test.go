package decode

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/base/timefmt"
	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/compile/catalog"
	"github.com/tridentd/tridentd/internal/compile/sqlfunc"
	"github.com/tridentd/tridentd/internal/format/debezium"
	"github.com/tridentd/tridentd/internal/plan"
)

// warningsOf decodes the column c of some records. It has a SQL type if the format declares one, and is otherwise a string.
func warningsOf(t *testing.T, f catalog.Format, records ...string) string {
	t.Helper()
	field := catalog.Target{Name: "c", Type: vec.Type{Kind: vec.String}, Column: new(vec.Column), SQL: f.SQL["c"]}
	if field.SQL != nil {
		field.Type = field.SQL.Type.Decoded()
	}
	field.Column.Reset(field.Type, len(records))
	task := &Task{Context: &plan.TaskContext{Partition: batch.Partition{Source: "t", Topic: "t.csv"}}}
	if field.SQL != nil {
		task.Context.Speller.Language = phrase.SQL
	}
	d := New(&f, []catalog.Target{field}, new(vec.Arena), task)
	if err := d.Header([]string{"n", "c"}); err != nil {
		t.Fatal(err)
	}
	for i, r := range records {
		if err := d.Decode(&batch.Record{Value: []byte(r)}, i); err != nil {
			t.Fatal(err)
		}
	}
	return fmt.Sprint(task.Context.Warnings)
}

func TestWarningsOfGuesses(t *testing.T) {
	declared := func(f catalog.Format, typ sqlfunc.Type) catalog.Format {
		f.DeclareSQL(catalog.SQLColumn{Name: "c", Type: typ})
		return f
	}
	withUnit := func(f catalog.Format) catalog.Format {
		f.Times = map[string]*timefmt.Format{"c": {Unit: time.Millisecond}}
		return f
	}
	csv, json := catalog.Format{Encoding: catalog.CSV}, catalog.Format{Encoding: catalog.JSON}
	changes := catalog.Format{Changes: func(columns []debezium.Column, mem *vec.Arena) *debezium.Decoder {
		return debezium.NewDecoder(debezium.Options{}, columns, debezium.ReadJSON, mem)
	}}
	both, event := []string{`1,`, `2,""`}, []string{`{"op":"c","after":{"c":19000}}`}
	for n, c := range []struct {
		format  catalog.Format
		records []string
		want    string
	}{
		{csv, both, `{nulls: unquoted}} to read only the empty cells as null, or null_values`},
		{declared(csv, sqlfunc.Text), both, "nulls = 'unquoted' to read only the empty cells as null, or null_values"},
		{declared(csv, sqlfunc.Text), both, "nulls = 'listed' to keep both as the empty text"},
		{csv, []string{`"1",`, `"",`}, "[]"},
		{csv, []string{`,""`, `2,""`}, "[]"},
		{catalog.Format{Encoding: catalog.CSV, NullRule: catalog.NullsUnquoted}, both, "[]"},
		{catalog.Format{Encoding: catalog.CSV, NullRule: catalog.NullsListed}, both, "[]"},
		{catalog.Format{Encoding: catalog.CSV, NullRule: catalog.NullsListed, Nulls: []string{"NA"}}, both, "[]"},
		{declared(withUnit(json), sqlfunc.Date), []string{`{"c":19000}`}, "[]"},
		{declared(json, sqlfunc.Date), []string{`{"c":"1970-01-01"}`}, "[]"},
		{declared(changes, sqlfunc.Date), event, "[]"},
		{declared(changes, sqlfunc.Interval), event, "[]"},
		{declared(withUnit(changes), sqlfunc.Interval), event, "[]"},
	} {
		if got := warningsOf(t, c.format, c.records...); !strings.Contains(got, c.want) {
			t.Errorf("case %d: warnings %s, want %s", n, got, c.want)
		}
	}
}
