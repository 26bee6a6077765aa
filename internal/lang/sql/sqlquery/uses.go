package sqlquery

import "github.com/tridentd/tridentd/internal/lang/sql/sqlexpr"

// origin is the column of a table or a view that a name in FROM stands for, under any alias. It is zero for other
// columns, and if the binder records no sqlexpr.Uses.
type origin struct {
	use  *sqlexpr.RelationUse
	name string
}

func (o origin) recordRead() { o.use.AddColumn(o.name) }

// setOrigins makes reads of an item count for a use of the relation r.
func (it *item) setOrigins(use *sqlexpr.RelationUse, r relation) {
	for i, e := range it.columns {
		e.origin = origin{use, r.columns[i].name}
	}
}

// recordWholeRow records a reference to the row of an item as one value.
func (it *item) recordWholeRow() {
	for _, e := range it.columns {
		if e.origin.use != nil && it.table != nil {
			e.origin.use.WholeRow = true
		}
		e.origin.recordRead()
	}
}
