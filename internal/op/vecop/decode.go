package vecop

import (
	"errors"
	"fmt"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/compile/catalog"
	"github.com/tridentd/tridentd/internal/format/schemaid"
)

// ErrNull is the cause of a rejected record that has no value.
var ErrNull = errors.New("the value is null")

// errTombstone is ErrNull for a record of a source, which has a setting for it.
var errTombstone = batch.WithRemedy(fmt.Errorf("%w (a tombstone)", ErrNull),
	"set tombstones: skip on the source to ignore records without a value")

// decodeTagged retries a JSON record that d has refused with err, if the record starts with a schema ID. No JSON text
// starts like an ID, so records without one pay nothing for this.
func decodeTagged(d catalog.Decoder, r *batch.Record, i int, err error) error {
	j, isJSON := d.(*jsonDecoder)
	doc, tagged := schemaid.Trim(r.Value)
	if !isJSON || !tagged {
		return err
	}
	return j.Decode(&batch.Record{Value: doc}, i)
}

func newDecoder(f *catalog.Format, fields []catalog.Target, mem *vec.Arena) catalog.Decoder {
	for _, field := range fields {
		field.Column.TimeFormat = f.TimeFormat(field.Name)
	}
	if f.Changes != nil {
		return newChangeDecoder(f, fields, mem)
	}
	switch f.Encoding {
	case catalog.JSON:
		return newJSONDecoder(fields, mem)
	case catalog.CSV:
		return &csvDecoder{format: f, fields: fields}
	case catalog.String, catalog.Bytes:
		return plainDecoder{}
	case catalog.BySchema:
		return f.Schema.NewDecoder(fields, mem)
	}
	panic(fmt.Sprintf("vecop: unknown encoding %d", f.Encoding))
}

// plainDecoder is for values that are a single field, which setProperty fills.
type plainDecoder struct{}

func (plainDecoder) Header([]string) error           { return nil }
func (plainDecoder) Reset()                          {}
func (plainDecoder) Decode(*batch.Record, int) error { return nil }
