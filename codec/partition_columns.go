package codec

import (
	"reflect"

	"github.com/tridentd/tridentd/internal/format/csvscan"
	"github.com/tridentd/tridentd/internal/format/hive"
)

// ReadsPartitionColumns tells package engine that the results of New implement hive.Decoder.
func (d *jsonDecoder[T]) ReadsPartitionColumns() bool { return d.err == nil && d.node.str != nil }

// ReadsPartitionColumns tells package engine that the results of New implement hive.Decoder.
func (*csvDecoder[T]) ReadsPartitionColumns() bool { return true }

// SetPartitionColumns implements hive.Decoder.
func (d *jsonDecode[T]) SetPartitionColumns(columns hive.Columns) { d.inPath = columns }

// SetPartitionColumns implements hive.Decoder.
func (d *csvDecode[T]) SetPartitionColumns(columns hive.Columns) { d.inPath = columns }

// setFromPath stores the value of a partition column in v. The node must be one that reads text.
func (n *node) setFromPath(t *texts, v reflect.Value, c *hive.Column) error {
	isNull := c.IsNull(false) && c.IsNull(cellKind(v.Type()) == csvscan.Text) // the first test spares most reflection
	switch {
	case !isNull:
		return c.Explain(n.text(t, v, []byte(c.Value)))
	case !n.null:
		return c.Explain(errNullField)
	}
	v.SetZero()
	return nil
}
