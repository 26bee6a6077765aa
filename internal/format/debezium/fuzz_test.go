package debezium

import (
	"fmt"
	"testing"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/vec"
)

// FuzzDecode checks that a record decodes the same whatever came before it, although the reader remembers schemas.
func FuzzDecode(f *testing.F) {
	const schema = `{"schema":{"fields":[{"field":"after","fields":[{"field":"a","name":"io.debezium.time.Date"}]}]},` +
		`"payload":`
	const first = schema + `{"op":"c","after":{"a":1}}}`
	for _, value := range []string{
		first, schema + `null}`, schema + `{"op":"c"},"payload":{"op":"t"}}`, schema + `{"op":"t"},"other":{}}`,
		`{"op":"u","before":{"a":1},"after":{"a":2,"b":"AQ==","c":{"scale":1,"value":"/w=="}},"source":{"lsn":1}}`,
		`{"op":"d"}`, `{"op":"c","after":"{\"a\":{\"$date\":1}}","source":{"sequence":"[\"1\",\"2\"]"}}`,
	} {
		f.Add([]byte(`{"a":1}`), []byte(value))
	}
	columns := []Column{{Name: "a", Kind: vec.Any}, {Name: "b", Kind: vec.Decimal}, {Name: "c", Kind: vec.Time}}
	decode := func(records ...batch.Record) (last string) {
		mem := new(vec.Arena)
		d := NewDecoder(Options{Scales: map[string]int{"b": 2}}, columns, ReadJSON, mem)
		for _, r := range records {
			last = "rejected"
			if e, err := d.Decode(&r); err == nil {
				e.Unkeyed = nil // only a hint
				last = fmt.Sprint(e)
			}
		}
		return last
	}
	f.Fuzz(func(t *testing.T, key, value []byte) {
		r := batch.Record{Key: key, Value: value}
		if alone, second := decode(r), decode(batch.Record{Value: []byte(first)}, r); alone != second {
			t.Errorf("alone: %s; after another record: %s", alone, second)
		}
	})
}
