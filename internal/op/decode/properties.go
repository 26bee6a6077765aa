package decode

import (
	"fmt"
	"slices"
	"time"
	"unicode/utf8"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/compile/catalog"
)

// SetProperty stores a property of a record in row i of a column.
func SetProperty(name string, c *vec.Column, i int, r *batch.Record, p *batch.Partition) error {
	switch name {
	case "_key":
		setBytes(c, i, r.Key)
	case "_topic":
		c.Str[i] = vec.Raw(p.Topic)
	case "_partition":
		c.Int[i] = int64(p.Number)
	case "_offset":
		c.Int[i] = r.Offset
	case "_timestamp":
		switch {
		case r.Timestamp == 0:
			c.SetNull(i)
		case r.Timestamp < minMillis || r.Timestamp > maxMillis:
			return fmt.Errorf("the record's timestamp of %d ms lies outside the years %d to %d", r.Timestamp, FirstYear, LastYear)
		default:
			c.Int[i] = r.Timestamp * int64(time.Millisecond)
		}
	case "key", "value":
		b := r.Value
		if name == "key" {
			b = r.Key
		}
		if c.Type.Kind == vec.String && !utf8.Valid(b) {
			return fmt.Errorf("field %s: %s is not UTF-8", name, clip(b))
		}
		setBytes(c, i, b)
	default:
		header, ok := catalog.HeaderOf(name)
		if !ok {
			panic("decode: no property " + name)
		}
		c.SetNull(i)
		for _, h := range slices.Backward(r.Headers) {
			if h.Key == header {
				c.Null[i] = h.Value == nil
				c.Str[i] = h.Value
				break
			}
		}
	}
	return nil
}

func setBytes(c *vec.Column, i int, b []byte) {
	if b == nil {
		c.SetNull(i)
		return
	}
	c.Str[i] = b
}
