package decode

import (
	"fmt"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/compile/catalog"
	"github.com/tridentd/tridentd/internal/format/hive"
)

// omitter is a catalog.Decoder whose records can leave a field out.
type omitter interface {
	// Omits reports whether the record that was decoded last has no such field. It is called only if the field is null.
	Omits(field string) bool
}

// Defaults gives the columns of a table in SQL their DEFAULT where a record lacks them.
type Defaults []columnDefault

type columnDefault struct {
	catalog.Target
	decoder omitter
	value   value.Value
	err     error // why a record that lacks the field is bad, or nil
}

// NewDefaults returns the Defaults of the fields of a decoder, except for those that the path of the file has.
func NewDefaults(d catalog.Decoder, fields []catalog.Target, inPath hive.Columns) (all Defaults) {
	decoder, ok := d.(omitter)
	if !ok {
		return nil
	}
	for _, f := range fields {
		if f.SQL == nil || f.SQL.Default == nil || f.Unused || inPath.Has(f.Name) {
			continue
		}
		v, err := defaultOf(f)
		all = append(all, columnDefault{f, decoder, v, err})
	}
	return all
}

func defaultOf(f catalog.Target) (value.Value, error) {
	if f.SQL.Default.Unknown {
		return value.Value{}, batch.WithRemedy(
			fmt.Errorf("the record lacks the field %s, whose DEFAULT is not a constant that can be computed here", f.Name),
			"send the field, make its DEFAULT a constant, or remove the DEFAULT to read it as null")
	}
	f.Column = new(vec.Column) // without the unit or the layout of the records
	f.Column.Reset(f.Type, 1)
	if err := newSQLReader(f, new(vec.Arena)).setText(f.Column, 0, []byte(f.SQL.Default.Text)); err != nil {
		return value.Value{}, fmt.Errorf("the DEFAULT of %s: %w", f.Name, err)
	}
	return f.Column.Value(0), nil
}

// Fill completes row i, which the decoder has just decoded. An error rejects the record.
func (all Defaults) Fill(i int) error {
	for k := range all {
		f := &all[k]
		if !f.Column.IsNull(i) || !f.decoder.Omits(f.Name) {
			continue
		}
		if f.err != nil {
			return f.err
		}
		if err := f.Column.SetValue(i, f.value); err != nil {
			return err
		}
	}
	return nil
}
