package fill

import (
	"context"

	"github.com/tridentd/tridentd/internal/base/humanize"
	"github.com/tridentd/tridentd/internal/runtime/exec"
	"github.com/tridentd/tridentd/pebblestate"
)

// Env is what the steps of one fill share.
type Env struct {
	Host     *pebblestate.DB // the pipeline's store
	Memory   exec.Budget
	Procs    int               // limits the tasks that run at once; 0 means one for each core
	Progress func(text string) // describes the current work
	Yielder  *Yielder          // nil unless batches run
}

// Stage returns an empty staged store. The caller closes it.
func (e *Env) Stage(ctx context.Context) (*pebblestate.DB, error) {
	return Stores.OpenStaged(ctx, e.Host, e.Memory.Cache)
}

// A piece is the rows that are computed and written together. It ends at one of these limits.
const (
	pieceRows  = 50_000
	pieceBytes = 8 << 20
	// piecesInFlight lets one piece be computed while the previous one is written and the next one is read.
	piecesInFlight = 2
)

// isFull reports whether a piece must end.
func (e *Env) isFull(rows, bytes int) bool {
	const share = piecesInFlight + 1
	if e.Memory.Records > 0 && int64(rows) >= e.Memory.Records/share {
		return true
	}
	return rows >= pieceRows || int64(bytes) >= min(pieceBytes, e.Memory.InFlight/share)
}

// meter reports how many rows the first round of a step has finished.
type meter struct {
	report         func(text string)
	subject        string
	done, expected int64
}

// add counts the rows of a piece. A nil meter ignores them.
func (m *meter) add(rows int64) {
	if m != nil {
		m.done += rows
		m.show()
	}
}

func (m *meter) show() { m.report("filling " + m.subject + ": " + RowsDone(m.done, m.expected)) }

// RowsDone formats progress, as in "10 of about 50 rows". It omits the estimate once done has reached it.
func RowsDone(done, expected int64) string {
	if expected <= done {
		return humanize.Count(done, "row", "rows")
	}
	return humanize.Int(done) + " of about " + humanize.Count(expected, "row", "rows")
}

// expect adds an estimate of the number of rows in a state.
func (m *meter) expect(ctx context.Context, snap *pebblestate.Snapshot, name string) error {
	size, err := snap.Size(ctx, name)
	if err != nil || size.Keys >= 0 {
		m.expected += size.Keys
		return err
	}
	// The store has no quick estimate for a state this large. Count the rows of one shard and extrapolate, which is
	// cheap compared with the fill.
	for _, err := range snap.ScanShard(ctx, name, 0, nil, nil) {
		if err != nil {
			return err
		}
		m.expected += int64(snap.Shards())
	}
	return nil
}
