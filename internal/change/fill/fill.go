package fill

import (
	"context"
	"runtime"

	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/runtime/exec"
	"github.com/tridentd/tridentd/pebblestate"
)

// Env is what the steps of one fill share.
type Env struct {
	Host     *pebblestate.DB // the pipeline's store
	Memory   exec.Budget
	Warnf    func(format string, args ...any)
	Procs    int               // the cores that the fill may keep busy; 0 means all
	Progress func(text string) // describes the current work
	Yielder  *Yielder          // nil unless batches run
	// Cautious makes joins use pieces too. A runaway view is recognized by its work for each row that has been read, and
	// so much later in a load, which reads all rows first.
	Cautious bool
}

// procs returns how many tasks may run at once if they yield to the batches. A fill that left one of two cores idle would
// take twice as long.
func (e *Env) procs() int {
	if e.Procs == 0 {
		return 0
	}
	return max(e.Procs, min(runtime.GOMAXPROCS(0), 2))
}

// Stage returns an empty staged store. The caller closes it. Once ctx has ended, its large writes fail.
func (e *Env) Stage(ctx context.Context) (*pebblestate.DB, error) {
	pause := func() error {
		e.Yielder.yield()
		return context.Cause(ctx)
	}
	return pebblestate.OpenStaged(ctx, e.Host, e.Memory.Cache, pause)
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
	joining        bool // a load has read all rows
}

// add counts the rows of a piece. A nil meter ignores them.
func (m *meter) add(rows int64) {
	if m != nil {
		m.done += rows
		m.show()
	}
}

func (m *meter) show() { m.report("filling " + m.subject + ": " + RowsDone(m.done, m.expected)) }

// showLoad reports the progress of a load, unless that has hardly changed.
func (m *meter) showLoad(read int64, ended bool) {
	switch {
	case m.joining:
	case ended:
		m.joining = true
		m.report("filling " + m.subject + ": joining " + phrase.Count(read, "row", "rows"))
	case read-m.done >= min(pieceRows, m.done+1):
		m.add(read - m.done)
	}
}

// RowsDone formats progress, as in "10 of about 50 rows". It omits the estimate once done has reached it.
func RowsDone(done, expected int64) string {
	if expected <= done {
		return phrase.Count(done, "row", "rows")
	}
	return phrase.Int(done) + " of about " + phrase.Count(expected, "row", "rows")
}

// expect adds an estimate of the number of rows in a state.
func (m *meter) expect(ctx context.Context, snap *pebblestate.Snapshot, name string) error {
	rows, err := estimateRows(ctx, snap, name)
	m.expected += rows
	return err
}

func estimateRows(ctx context.Context, snap *pebblestate.Snapshot, name string) (rows int64, _ error) {
	size, err := snap.Size(ctx, name)
	if err != nil || size.Keys >= 0 {
		return size.Keys, err
	}
	// The store has no quick estimate for a state this large. Count the rows of one shard and extrapolate, which is
	// cheap compared with the fill.
	for _, err := range snap.ScanShard(ctx, name, 0, nil, nil) {
		if err != nil {
			return 0, err
		}
		rows += int64(snap.Shards())
	}
	return rows, nil
}
