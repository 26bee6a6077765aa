package execute

import (
	"context"
	"errors"
	"math"
	"time"

	"github.com/tridentd/tridentd/internal/base/quota"
	"github.com/tridentd/tridentd/internal/base/spill"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/compile/scalar"
	"github.com/tridentd/tridentd/pebblestate"
)

// Work is counted in rows that pass one operator, each of which takes up to about 100 ns.
const (
	shortWork    = 50_000
	workPerCheck = 1024
	bytesPerWork = 256
)

// run is what the operators of an instance share while it executes.
type run struct {
	given    int        // the number of arguments that the caller supplies
	computed []computed // the arguments after those
	resets   []func()   // forget what an operator keeps until the end of a run

	ctx     context.Context
	limits  *Limits
	snap    *pebblestate.Snapshot
	exprs   scalar.Context
	stop    scalar.Limit
	unwatch func() bool
	read    int64 // rows of tables

	work, nextCheck int
	// allowance is the work at which progress returns errAllowance.
	allowance int
	// large says that the run has been long or has spilled, so that its instance is not worth keeping.
	large bool

	reader    *quota.Reader
	memory    quota.Account
	held      int     // by all accounts
	arguments builder // of computed
	spilling  account
	built     int // the bytes that all steps have built so far
	nodes     int // of the expressions of all steps
	// A block ends at one of these limits. They may change at any time.
	blockRows, blockBytes int

	wide      *wideFile // nil until a sorter needs it
	pool      *spill.Pool
	spilled   *spill.Space
	endTurn   func() // nil without a turn
	turnBegan time.Time
	worked    time.Duration // in earlier turns, since the last rest
}

func newRun(given int) *run {
	r := &run{given: given}
	r.arguments.run = r
	r.spilling.run = r
	return r
}

func (r *run) begin(ctx context.Context, limits *Limits, snap *pebblestate.Snapshot, args []value.Value) {
	r.ctx = ctx
	r.limits = limits
	r.snap = snap
	r.reader = quota.ReaderOf(ctx)
	r.memory = quota.Open(ctx)
	r.arguments.built = 0
	r.sizeBlocks()
	r.read = 0
	r.work = 0
	r.nextCheck = 0
	r.allowance = math.MaxInt
	r.exprs.Limit, r.exprs.Records = &r.stop, oneRecord[:]
	r.exprs.Parameters = r.exprs.Parameters[:0]
	for _, v := range args[:r.given] {
		r.exprs.Parameters = append(r.exprs.Parameters, scalar.Argument{Value: v})
	}
	r.unwatch = context.AfterFunc(ctx, r.stop.Stop)
}

// end releases all that the run holds, and reports whether its instance may run again.
func (r *run) end() bool {
	r.leaveTurn()
	for _, reset := range r.resets {
		reset()
	}
	r.memory.Release()
	r.wide.close()
	r.pool.Close()
	r.ctx = nil
	r.snap = nil
	r.reader = nil
	r.memory = quota.Account{}
	const maxIdle = 1 << 20
	return r.unwatch() && !r.large && r.held <= maxIdle
}

// space returns where the run spills.
func (r *run) space() *spill.Space {
	if r.spilled == nil {
		const piecesInBudget, maxPiece = 16, 1 << 20
		piece := int64(min(max(r.limits.memory.Size()/256, smallBuffer), maxPiece))
		create := func() (spill.File, error) { return r.limits.NewFile(), nil }
		r.pool = spill.NewPool(spill.Limits{Budget: piecesInBudget * piece}, 1, create)
		r.spilled, r.large = r.pool.NewSpace(), true
		r.spilling.set(2 * inMemory) // the start of the file, and the buffer of a writer
	}
	return r.spilled
}

var errAllowance = errors.New("the attempt has used up its allowance")

// progress notes work. It fails if the query has been cancelled, and may wait for memory or for a turn.
func (r *run) progress(work int) error {
	r.work += work
	if r.work < r.nextCheck {
		return nil
	}
	r.nextCheck = r.work + workPerCheck
	if err := r.reserve("the buffers of its steps"); err != nil {
		return err
	}
	switch {
	case r.ctx.Err() != nil:
		return context.Cause(r.ctx)
	case r.work >= r.allowance:
		return errAllowance
	case r.work < shortWork, r.endTurn != nil && r.worked+time.Since(r.turnBegan) < workSlice:
		return nil
	}
	return r.nextTurn()
}

func (r *run) nextTurn() error {
	r.leaveTurn()
	r.large = true
	leave, err := r.limits.TakeTurn(r.ctx, LongestTurn)
	if err != nil {
		return err
	}
	r.endTurn = leave
	if r.worked >= workSlice {
		r.limits.rest()
		r.worked = 0
	}
	r.turnBegan = time.Now()
	return nil
}

func (r *run) leaveTurn() {
	if r.endTurn != nil {
		r.endTurn()
		r.endTurn, r.worked = nil, r.worked+time.Since(r.turnBegan)
	}
}
