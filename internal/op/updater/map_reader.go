package updater

import (
	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/internal/plan"
)

// MapReader returns a copy of an updater's exchange whose current results are the entries of one map. It is only for a
// plan.StreamPart, whose task decodes them with [ReadEntry].
func MapReader(e *plan.Exchange, name string) *plan.Exchange {
	process := *e.Process()
	process.IndexOnly = true
	process.NewOperator = func() plan.Operator { return &mapReader{Operator: e.NewOperator(), mapRows: rowsOfMap(name)} }
	reader := *e
	reader.Kind = &process
	return &reader
}

type mapReader struct {
	plan.Operator
	mapRows
	buf []byte
}

// Results implements plan.Enumerating.
func (r *mapReader) Results(c *plan.KeyContext, _, _ []byte) error {
	for row, value := range c.Index.Part(mapPart).Scan(r.entries, nil) {
		r.buf = append(enc.AppendBytes(r.buf[:0], row[len(r.entries):]), value...)
		if err := c.Emit(r.buf); err != nil {
			return err
		}
	}
	return nil
}

// ReadEntry decodes a result of a [MapReader].
func ReadEntry(result []byte) (key, value []byte, _ error) {
	r := enc.NewReader(result)
	return r.Bytes(), r.Rest(), r.Err()
}
