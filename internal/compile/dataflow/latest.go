package dataflow

import (
	"slices"
	"time"

	"github.com/tridentd/tridentd/internal/compile/expr"
	"github.com/tridentd/tridentd/internal/op/asof"
	"github.com/tridentd/tridentd/internal/op/cdc"
	"github.com/tridentd/tridentd/state"
)

// Latest keeps the last row of each key in its State. Lookups read it, and its results are updating.
type Latest struct {
	Exchange
	KeyExprs []*expr.Expr  // compute Key; a row with a null key is rejected
	KeyTexts []string      // the same as the user wrote them, for the causes of rejected rows
	Remove   *expr.Expr    // selects the rows that delete their key; nil for none
	Values   []Field       // the fields that are stored besides the key
	History  time.Duration // for how long of event time replaced rows are kept; 0 for not at all. It excludes a TTL
	Captured bool          // it takes the change events of a source: see cdc.Capture. This excludes Remove, History and a TTL
	Streamed bool          // a stage follows it; this must be set before Graph.Add
}

func (l *Latest) emits() bool { return l.Streamed }

// Declare creates the root columns of the next stage: the key, then the values.
func (l *Latest) Declare() {
	for _, f := range slices.Concat(l.Key, l.Values) {
		l.Next.addResult(f.Name, f.Type)
	}
	l.produce()
}

func (l *Latest) finish(g *Graph) {
	s := l.State
	s.Schema = state.Schema{Name: s.Name, Kind: "rows", Key: StateColumns(l.Key), Values: StateColumns(l.Values)}
	if l.Captured {
		s.Auxiliary, s.Index = cdc.CaptureSchemas(s.Schema)
	}
	if g.finishTTL(&l.Exchange); l.History > 0 {
		s.Auxiliary, s.Index = asof.HistorySchemas(s.Schema)
		s.TimeSources = g.sourcesOf(&l.Exchange)
	}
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
