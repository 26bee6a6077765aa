// Package decode fills columns from records: from their values in each format, from their keys, and from their
// properties. Package schemadecode adds the formats that have a schema.
//
// A column that is declared in SQL is read by its SQL type: see sqlReader and Conformer.
package decode

import (
	"errors"
	"fmt"
	"slices"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/compile/catalog"
	"github.com/tridentd/tridentd/internal/format/schemaid"
	"github.com/tridentd/tridentd/internal/plan"
)

// ErrNull is the cause of a rejected record that has no value.
var ErrNull = errors.New("the value is null")

// ErrTombstone is ErrNull for a record of a source, which has a setting for it.
var ErrTombstone = phrase.WithRemedy(fmt.Errorf("%w (a tombstone)", ErrNull),
	phrase.Of("%s to ignore records without a value",
		phrase.Set(phrase.Option("tombstones", "skip").Where("on the source"))))

// Tagged retries a JSON record that d has refused with err, if the record starts with a schema ID. No JSON text
// starts like an ID, so records without one pay nothing for this.
func Tagged(d catalog.Decoder, r *batch.Record, i int, err error) error {
	j, isJSON := d.(*jsonDecoder)
	doc, tagged := schemaid.Trim(r.Value)
	if !isJSON || !tagged {
		return err
	}
	return j.Decode(&batch.Record{Value: doc}, i)
}

// Task is what a decoder knows of the task whose source it reads.
type Task struct {
	Context *plan.TaskContext // the context of the current batch
	Named   []string          // the fields that the source declares, and those that its steps read or set
}

// New returns a decoder that fills the given fields. It may allocate values in mem. task is nil for anything but the
// values of a source.
func New(f *catalog.Format, fields []catalog.Target, mem *vec.Arena, task *Task) catalog.Decoder {
	for _, field := range fields {
		field.Column.TimeFormat = f.TimeFormat(field.Name)
	}
	if f.Changes != nil {
		return newChanges(f, fields, mem)
	}
	switch f.Encoding {
	case catalog.JSON:
		return newJSONDecoder(fields, mem)
	case catalog.CSV:
		return newCSVDecoder(f, fields, mem, task)
	case catalog.String, catalog.Bytes:
		return plainDecoder{}
	case catalog.Serialized:
		if len(fields) == 0 {
			return &serializedDecoder{serializer: f.Serializer}
		}
		return newSerializedDecoder(f.Serializer, fields[0], mem)
	case catalog.BySchema:
		fields = slices.Clone(fields)
		for i, field := range fields {
			if r := newSQLReader(field, mem); r != nil {
				fields[i].Set = r.setValue
			}
		}
		return f.Schema.NewDecoder(fields, mem)
	}
	panic(fmt.Sprintf("decode: unknown encoding %d", f.Encoding))
}

// plainDecoder is for values that are a single field, which a Property fills.
type plainDecoder struct{}

func (plainDecoder) Header([]string) error           { return nil }
func (plainDecoder) Reset()                          {}
func (plainDecoder) Decode(*batch.Record, int) error { return nil }
