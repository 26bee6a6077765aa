package dataflow

import (
	"github.com/tridentd/tridentd/internal/expr"
	"github.com/tridentd/tridentd/state"
)

// Latest keeps the last row of each key in its State. No stage follows it; lookups read it.
type Latest struct {
	Exchange
	KeyExprs []*expr.Expr // compute Key; a row with a null key is rejected
	KeyTexts []string     // the same as the user wrote them, for the causes of rejected rows
	Remove   *expr.Expr   // selects the rows that delete their key; nil for none
	Values   []Field      // the fields that are stored besides the key
}

func (*Latest) emits() bool { return false }

func (l *Latest) finish(g *Graph) {
	s := l.State
	s.Schema = state.Schema{Name: s.Name, Kind: "rows", Key: StateColumns(l.Key), Values: StateColumns(l.Values)}
	g.finishTTL(&l.Exchange)
}

// Upsert keeps the task's last row of each key for a Latest.
type Upsert struct {
	Site
	To      *Latest
	Columns []int // of To.Values; -1 for a field that this path lacks
	// Tombstones makes a record without a value delete its key. The step must be the only one of a source's branch.
	Tombstones bool
	// KeyWithoutValue is true if the key can be computed for such a record. Otherwise the record is rejected.
	KeyWithoutValue bool
}

func (*Upsert) markUsed() {}
