package deliver

import (
	"context"
	"iter"
	"slices"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/sink"
	"github.com/tridentd/tridentd/txstate"
)

// StoredRow is a change that the state of a sink with upserts could emit for a key. Its row is empty if there is none.
type StoredRow struct {
	Key []byte
	plan.Change
}

// storedRows yields an insert for each key in the state of a sink with upserts. rowOf takes the row from a key's value.
func storedRows(
	ctx context.Context, snap *pebblestate.Snapshot, state string, rowOf func(value []byte) ([]byte, error),
) iter.Seq2[StoredRow, error] {
	return func(yield func(StoredRow, error) bool) {
		for row, err := range snap.Scan(ctx, state, nil, nil) {
			change := plan.Change{Weight: 1}
			if err == nil {
				change.Row, err = rowOf(row.Value)
			}
			if !yield(StoredRow{Key: row.Key, Change: change}, err) {
				return
			}
		}
	}
}

// encodedBytes is the size of the stored rows that are encoded at once.
const encodedBytes = 256 << 10

// Encode passes rows through the stage that follows the state of a sink, and gives the records to yield in pieces. It
// leaves out the rows that cannot be encoded.
func Encode(p *plan.Plan, s *plan.Sink, state string, rows iter.Seq2[StoredRow, error], yield func(sink.Part) bool) error {
	task, index := exchangeWith(p, state).Next(), slices.Index(p.Sinks, s)
	var piece []StoredRow
	size := 0
	flush := func() (more bool, _ error) {
		tc := &plan.TaskContext{
			Batch: new(batch.Batch), OnBad: plan.Skip, Silent: true, EventTime: txstate.NoTime,
			Sinks: make([]*sink.Buffer, len(p.Sinks)),
		}
		if err := runStage(task, tc, piece); err != nil {
			return false, err
		}
		piece, size = nil, 0
		return tc.Sinks[index] == nil || yield(sink.Part{Records: tc.Sinks[index].Records}), nil
	}
	for row, err := range rows {
		if err != nil {
			return err
		}
		if len(row.Row) == 0 {
			continue
		}
		piece = append(piece, row)
		size += len(row.Key) + len(row.Row)
		if size < encodedBytes {
			continue
		}
		if more, err := flush(); !more {
			return err
		}
	}
	_, err := flush()
	return err
}

func runStage(task plan.StageTask, tc *plan.TaskContext, rows []StoredRow) error {
	if err := task.Begin(tc); err != nil {
		return err
	}
	for _, row := range rows {
		if err := task.Row(row.Key, row.Append(nil)); err != nil {
			return err
		}
	}
	return task.End()
}

// exchangeWith returns the exchange that owns a state.
func exchangeWith(p *plan.Plan, state string) *plan.Exchange {
	owns := func(e *plan.Exchange) bool { return e.OwnState() != nil && e.OwnState().Schema.Name == state }
	return p.Exchanges[slices.IndexFunc(p.Exchanges, owns)]
}
