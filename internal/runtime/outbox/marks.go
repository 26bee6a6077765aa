package outbox

import (
	"context"
	"math"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/compute"
	"github.com/tridentd/tridentd/sink"
)

// Marks lists the progress values from which a destination can continue, oldest first: that before the waiting output,
// and that after each of its batches. Without waiting output there is only one. The zero value is that of a sink that
// has had no output.
type Marks struct{ all []mark }

// MarksUpTo returns the marks of a sink up to the last batch of given, which is what the store has committed for it.
func MarksUpTo(ctx context.Context, db Store, sink string, given compute.Given) (Marks, error) {
	newest := mark{given.Txid, given.Chain}
	m, err := loadMarks(ctx, db, sink, given.Txid)
	if len(m.all) == 0 || m.all[len(m.all)-1] != newest {
		m.all = []mark{newest}
	}
	return m, err
}

// MarksOfSinks calls MarksUpTo for each sink of a plan. given is the result of compute.LoadGiven.
func MarksOfSinks(ctx context.Context, db Store, p *plan.Plan, given []compute.Given) (_ []Marks, err error) {
	all := make([]Marks, len(p.Sinks))
	for i, s := range p.Sinks {
		if all[i], err = MarksUpTo(ctx, db, s.Name, given[i]); err != nil {
			return nil, err
		}
	}
	return all, nil
}

// Marks returns the marks of an outbox that is not empty.
func (b *Box) Marks(ctx context.Context) (Marks, error) {
	return loadMarks(ctx, b.db(), b.sink, math.MaxUint64)
}

// loadMarks returns the marks of the last unbroken sequence of batches up to a txid. A destination cannot
// continue from an earlier one, because it would miss the batches in the gap.
func loadMarks(ctx context.Context, db Store, sink string, through batch.Txid) (m Marks, _ error) {
	err := scan(ctx, db, sink, 0, func(e *entry) bool {
		if e.after.txid > through {
			return false
		}
		if len(m.all) == 0 || m.all[len(m.all)-1] != e.before {
			m.all = []mark{e.before}
		}
		m.all = append(m.all, e.after)
		return true
	})
	return m, err
}

// Oldest returns the output that a destination must have at least.
func (m Marks) Oldest() compute.Given { return m.at(0) }

// Newest returns all output.
func (m Marks) Newest() compute.Given { return m.at(len(m.all) - 1) }

// Expected returns what a destination with the txid of p should have, if it is sound: the last mark at or before that
// txid, or else the oldest.
func (m Marks) Expected(p sink.Progress) compute.Given {
	i := len(m.all) - 1
	for i > 0 && m.all[i].txid > p.Txid {
		i--
	}
	return m.at(i)
}

func (m Marks) at(i int) compute.Given {
	if len(m.all) == 0 {
		return compute.Given{}
	}
	return compute.Given{Txid: m.all[i].txid, Chain: m.all[i].chain}
}
