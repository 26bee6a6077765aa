package decode

import (
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/compile/catalog"
	"github.com/tridentd/tridentd/internal/format/hive"
)

// lacker is a catalog.Decoder of files.
type lacker interface {
	// Lacks reports whether the record that was decoded last does not have a field, not even as null.
	Lacks(field string) bool
}

// PartitionColumns fills the fields that the records of one file lack from its directories. The zero value fills none.
type PartitionColumns struct {
	decoder lacker
	fields  []partitionColumn
}

type partitionColumn struct {
	catalog.Target
	from *hive.Column
	sql  *sqlReader // nil unless the field has a SQL type
}

// NewPartitionColumns prepares a decoder for a file with the given columns in its path. A call of its Header must follow.
// fields and mem are those of the decoder.
func NewPartitionColumns(d catalog.Decoder, fields []catalog.Target, mem *vec.Arena, inPath hive.Columns) PartitionColumns {
	if csv, ok := d.(*csvDecoder); ok {
		csv.inPath = inPath
	}
	decoder, ok := d.(lacker)
	if !ok {
		return PartitionColumns{}
	}
	p := PartitionColumns{decoder: decoder}
	for _, f := range fields {
		if from := inPath.Find(f.Name); from != nil {
			p.fields = append(p.fields, partitionColumn{f, from, newSQLReader(f, mem)})
		}
	}
	return p
}

// Fill completes row i, which the decoder has just decoded. An error rejects the record.
func (p *PartitionColumns) Fill(i int) error {
	for k := range p.fields {
		f := &p.fields[k]
		if !p.decoder.Lacks(f.Name) {
			continue
		}
		if err := f.set(i); err != nil {
			return f.from.Explain(err)
		}
	}
	return nil
}

func (f *partitionColumn) set(i int) error {
	c := f.Column
	isText := c.Type.Kind == vec.String || c.Type.Kind == vec.Any
	switch {
	case f.from.IsNull(isText && (f.sql == nil || f.sql.takesEmpty)):
		c.SetNull(i)
		return nil
	case f.sql != nil:
		return f.sql.setText(c, i, vec.Raw(f.from.Value))
	case c.Type.Kind == vec.Any || c.Type.Kind == vec.List:
		return SetValue(c, i, value.StringOf(f.from.Value))
	}
	if c.HasNulls() {
		c.Null[i] = false
	}
	return SetText(c, i, vec.Raw(f.from.Value))
}
