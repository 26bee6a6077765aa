package keytypes

import (
	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/plan"
)

// Reporter sends the kinds of the keys that one task has on one side of a Pair.
//
// It does not repeat what it has sent in an earlier batch, so most batches have no work for the state.
type Reporter struct {
	pair   *Pair
	side   int
	column *vec.Column

	sent   Kinds      // in the batches before latest
	recent Kinds      // in that batch
	latest batch.Txid // the last batch that has had rows
}

// NewReporter returns a Reporter for the column that holds the keys of a side.
func NewReporter(p *Pair, side int, column *vec.Column) *Reporter {
	return &Reporter{pair: p, side: side, column: column}
}

// See looks at the selected rows of the column. It fails if the batch is too large.
func (r *Reporter) See(tc *plan.TaskContext, sel []int32) error {
	switch {
	case tc.Batch.Txid > r.latest:
		r.sent |= r.recent
		r.recent = 0
	case tc.Batch.Txid < r.latest: // the batches in flight are retried
		r.sent = 0
		r.recent = 0
	}
	r.latest = tc.Batch.Txid
	found := kindsIn(r.column, sel, r.pair.Watched[r.side]&^r.sent)
	if found == 0 {
		return nil
	}
	r.recent |= found
	var delta [2]byte
	delta[r.side] = byte(found)
	return tc.Out[r.pair.slot].Add(r.pair.key(), delta[:])
}
