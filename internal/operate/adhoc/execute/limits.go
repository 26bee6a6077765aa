package execute

import (
	"cmp"
	"context"
	"fmt"
	"runtime"
	"sync/atomic"
	"time"

	"github.com/tridentd/tridentd/internal/base/pgerror"
	"github.com/tridentd/tridentd/internal/base/spill"
	"github.com/tridentd/tridentd/internal/runtime/query"
)

const (
	defaultMemory = 256 << 20
	// busyShare divides the cores: while the pipeline is busy, all long queries together take one in so many.
	busyShare = 8
	// workSlice is for how long a long query keeps its turn.
	workSlice = 10 * time.Millisecond
	// LongestTurn is when a query loses a turn that it cannot give up, because it is within one call such as pg_sleep.
	LongestTurn = 20 * workSlice
)

// Limits are the memory, the disk space and the processor time that the queries of one process share.
//
// A short query never waits. One that has done more than shortWork continues in turns, which are few, and which it
// gives up after each workSlice and whenever its reader takes rows.
type Limits struct {
	memory int64
	used   atomic.Int64 // of the memory
	disk   *disk
	cores  int
	turns  chan struct{} // has an element for each long query that is computing
	busy   func() bool
}

// NewLimits returns limits of which nothing is in use.
func NewLimits(o query.SQLOptions) *Limits {
	l := &Limits{
		memory: cmp.Or(o.Memory, defaultMemory), disk: &disk{dir: o.Dir, limit: maxDisk}, cores: runtime.GOMAXPROCS(0),
		busy: o.Busy,
	}
	l.turns = make(chan struct{}, max(l.cores/2, 1))
	return l
}

// Memory returns the bytes that the buffers of all queries may hold.
func (l *Limits) Memory() int64 { return l.memory }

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

// ErrMemory is wrapped by the error of a query that needs more memory than is left.
var ErrMemory = pgerror.New(pgerror.OutOfMemory, "memory that queries may use")

// unaccounted is the size up to which a buffer needs no reservation, so that short queries take none.
const unaccounted = 64 << 10

// account reserves the memory of one buffer.
type account struct {
	run  *run
	held int
}

// fits reports whether a buffer that can spill may have the given size. Such buffers get half of the memory.
func (a *account) fits(size int) bool {
	return size <= max(a.held, unaccounted) || a.reserve(size, a.run.limits.memory/2)
}

// pin fails unless a buffer that cannot spill may have the given size. what names its content.
func (a *account) pin(size int, what string) error {
	limit := a.run.limits.memory
	if size <= max(a.held, unaccounted) || a.reserve(size, limit) {
		return nil
	}
	return Invalid(fmt.Errorf("%s needs more than is left of the %d MiB of %w", what, limit>>20, ErrMemory),
		"select fewer rows, retry when other queries have ended, or raise memory_limit")
}

func (a *account) reserve(size int, limit int64) bool {
	a.run.large = true
	more := size + size/8 - a.held
	if used := &a.run.limits.used; used.Add(int64(more)) > limit {
		used.Add(-int64(more))
		return false
	}
	a.held, a.run.held = a.held+more, a.run.held+more
	return true
}

// release returns the reservation, and reports whether there was one. The caller must then drop the buffer.
func (a *account) release() bool {
	if a.held == 0 {
		return false
	}
	a.run.limits.used.Add(-int64(a.held))
	a.held, a.run.held = 0, a.run.held-a.held
	return true
}
