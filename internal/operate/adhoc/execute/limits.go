package execute

import (
	"context"
	"runtime"
	"time"

	"github.com/tridentd/tridentd/internal/base/quota"
	"github.com/tridentd/tridentd/internal/base/spill"
	"github.com/tridentd/tridentd/internal/runtime/query"
)

const (
	// While the pipeline is busy, all long queries together may use 1/busyShare of the cores.
	busyShare = 8
	// workSlice is for how long a long query keeps its turn.
	workSlice = 10 * time.Millisecond
	// LongestTurn is the time after which a query loses its turn even if it has not given it up, as happens during one
	// long call such as pg_sleep.
	LongestTurn = 20 * workSlice
)

// Limits are the memory, the disk space and the processor time that the queries of one process share.
//
// A short query never waits for the processor. One that has done more than shortWork continues in turns, which are few.
// It gives its turn up after each workSlice, and whenever it waits for its reader or for memory.
type Limits struct {
	memory *quota.Pool
	disk   *disk
	cores  int
	turns  chan struct{} // has an element for each long query that is computing
	busy   func() bool
}

// NewLimits returns limits of which nothing is in use.
func NewLimits(o query.SQLOptions) *Limits {
	l := &Limits{memory: o.Memory, disk: &disk{dir: o.Dir, limit: maxDisk}, cores: runtime.GOMAXPROCS(0), busy: o.Busy}
	if l.memory == nil {
		l.memory = query.NewBudget(0)
	}
	l.turns = make(chan struct{}, max(l.cores/2, 1))
	return l
}

// Memory returns the budget of all readers.
func (l *Limits) Memory() *quota.Pool { return l.memory }

// NewFile returns a temporary file, which stays in memory while it is small.
func (l *Limits) NewFile() spill.File { return &tempFile{disk: l.disk} }

// TakeTurn waits until a long piece of work may begin. The turn ends when leave is called, or else after longest.
func (l *Limits) TakeTurn(ctx context.Context, longest time.Duration) (leave func(), _ error) {
	select {
	case l.turns <- struct{}{}:
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	}
	expiry := time.AfterFunc(longest, func() { <-l.turns })
	return func() {
		if expiry.Stop() {
			<-l.turns
		}
	}, nil
}

// rest leaves the processor to batches after a workSlice. The caller has a turn.
func (l *Limits) rest() {
	excess := busyShare*len(l.turns) - l.cores
	if excess > 0 && l.busy != nil && l.busy() {
		time.Sleep(workSlice * time.Duration(excess) / time.Duration(l.cores))
	}
}
