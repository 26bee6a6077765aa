package execute

import (
	"context"
	"errors"
	"math"
	"time"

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
	built   [1]int // for exprs
	stop    scalar.Limit
	unwatch func() bool
	read    int64 // rows of tables

	work, nextCheck int
	// allowance is the work at which progress returns errAllowance.
	allowance int
	// large says that the run has been long or has had large buffers, so that its instance is not worth keeping.
	large bool

	// buffers estimates the bytes that the operators keep outside of accounts, and arguments is the part that computed
	// has. They last as long as the instance.
	buffers, arguments int
	// size, if it is not nil, receives the number of bytes that the run holds outside of accounts.
	size *int64

	blocks    account // of a long run
	held      int     // by all accounts
	pool      *spill.Pool
	spilled   *spill.Space
	endTurn   func() // nil without a turn
	turnBegan time.Time
	worked    time.Duration // in earlier turns, since the last rest
}

func (r *run) begin(ctx context.Context, limits *Limits, snap *pebblestate.Snapshot, args []value.Value) {
	r.ctx, r.limits, r.snap, r.blocks.run = ctx, limits, snap, r
	r.read, r.work, r.nextCheck, r.allowance = 0, 0, 0, math.MaxInt
	r.exprs.Limit, r.exprs.Built, r.exprs.Records = &r.stop, r.built[:], oneRecord[:]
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
	if r.held > 0 {
		r.limits.used.Add(-int64(r.held))
	}
	r.pool.Close()
	r.ctx, r.snap, r.size = nil, nil, nil
	return r.unwatch() && !r.large
}

// keep notes that an operator has used size bytes of a buffer, which does not shrink. most is its largest size so far.
func (r *run) keep(most *int, size int) {
	if size > *most {
		r.buffers, *most = r.buffers+size-*most, size
	}
}

// reportSize is called before the reader gets rows, because it may pause then.
func (r *run) reportSize() {
	if r.size == nil {
		return
	}
	*r.size = int64(r.buffers)
	if r.pool != nil {
		*r.size += r.pool.Held()
	}
}

// space returns where the run spills.
func (r *run) space() *spill.Space {
	if r.spilled == nil {
		const piecesInBudget, maxPiece = 16, 1 << 20
		piece := min(max(r.limits.memory/64, unaccounted), maxPiece)
		create := func() (spill.File, error) { return r.limits.NewFile(), nil }
		r.pool = spill.NewPool(spill.Limits{Budget: piecesInBudget * piece}, 1, create)
		r.spilled, r.large = r.pool.NewSpace(), true
	}
	return r.spilled
}

var errAllowance = errors.New("the attempt has used up its allowance")

// progress notes work. It fails if the query has been cancelled, and may wait for a turn.
func (r *run) progress(work int) error {
	r.work += work
	if r.work < r.nextCheck {
		return nil
	}
	r.nextCheck = r.work + workPerCheck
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
	if err := r.blocks.pin(int(min(2*blockBytes, r.limits.memory/64)), "a further long query"); err != nil {
		return err
	}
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
