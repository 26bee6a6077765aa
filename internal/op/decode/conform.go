package decode

import (
	"fmt"

	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/compile/catalog"
	"github.com/tridentd/tridentd/internal/compile/sqlfunc"
)

// Conformer gives the columns of a table in SQL the exact values of their types, before the table compares its keys,
// evaluates its condition for removing rows, or stores them. It is empty for any other source.
type Conformer []conformed

type conformed struct {
	*catalog.SQLColumn
	column   *vec.Column
	conforms func(c *vec.Column, i int) bool // see sqlfunc.Conforms
}

// NewConformer returns the Conformer of the given fields.
func NewConformer(fields []catalog.Target) (all Conformer) {
	for _, f := range fields {
		if f.SQL == nil || !f.SQL.Stored {
			continue
		}
		if conforms := sqlfunc.Conforms(f.SQL.Type); conforms != nil {
			all = append(all, conformed{f.SQL, f.Column, conforms})
		}
	}
	return all
}

// Row converts row i, which has been decoded. An error rejects the record.
func (all Conformer) Row(i int) error {
	for k := range all {
		if err := all[k].convert(all[k].column, i); err != nil {
			return fmt.Errorf("field %s: %w", all[k].Name, err)
		}
	}
	return nil
}

// like converts row i of c in the same way as the values of the column field.
func (all Conformer) like(field, c *vec.Column, i int) error {
	for k := range all {
		if all[k].column == field {
			return all[k].convert(c, i)
		}
	}
	return nil
}

func (f *conformed) convert(c *vec.Column, i int) error {
	if c.IsNull(i) || f.conforms(c, i) {
		return nil
	}
	v, err := sqlfunc.Conform(c.Value(i), f.Type)
	if err != nil {
		return f.explainNull(err, c.Value(i))
	}
	return c.SetValue(i, v)
}
