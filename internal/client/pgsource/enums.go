package pgsource

import (
	"slices"

	"github.com/tridentd/tridentd/internal/base/sqltype"
	"github.com/tridentd/tridentd/internal/client/receiver"
)

// An adopted enum that has the declared name replaces the declared one everywhere, so that casts and joins stay valid. But
// columns that share an enum in the file may have different ones in the database by now.

// separateEnums gives another name to each adopted enum that does not suit all columns with the declared one. It then
// applies only to its own column.
func (cat *catalog) separateEnums(tables []receiver.Table) {
	for i, r := range cat.Tables {
		if r == nil {
			continue
		}
		for j, a := range r.Adoptions {
			wanted := sqltype.MustDecode(a.Type)
			if !wanted.Elem().IsEnum() || wanted == tables[i].Types[a.Column].Type || cat.suitsAll(tables, wanted) {
				continue
			}
			name := r.Types[a.Column].Kind
			if name == wanted.Name() {
				name += "_" + a.Column
			}
			own := sqltype.Enum(name, wanted.Labels())
			own.Array = wanted.Array
			r.Adoptions[j].Type = own.Encode()
		}
	}
}

// suitsAll reports whether an enum has, in their order, the labels of all columns that are declared with its name.
func (cat *catalog) suitsAll(tables []receiver.Table, enum sqltype.Type) bool {
	for i, r := range cat.Tables {
		if r == nil {
			continue
		}
		for _, column := range tables[i].Columns {
			declared, labels := tables[i].Types[column].Elem(), r.Types[column].Labels
			if declared.IsEnum() && declared.Name() == enum.Name() && !slices.Equal(common(enum.Labels(), labels), labels) {
				return false
			}
		}
	}
	return true
}
