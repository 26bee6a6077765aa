package scalar

import (
	"sync/atomic"

	"github.com/tridentd/tridentd/internal/base/pgerror"
)

// ErrLimit is the failure of every row of an evaluation that its Limit has ended.
var ErrLimit = pgerror.New(pgerror.QueryCanceled, "the evaluation was stopped")

// Limit ends evaluations early. Kernels check it between small pieces of work, also within one costly call. A nil Limit
// is never reached, and the zero value is reached when Stop is called.
type Limit struct {
	// Memory, if set, must agree to all bytes that are built.
	Memory Memory

	stopped atomic.Bool
	// A counted limit allows only so many more steps. It belongs to one evaluation.
	counted bool
	steps   int
}

// Memory is a budget outside of an evaluation. Its methods may wait. If one returns false, the evaluation ends as if it
// had reached its Limit.
type Memory interface {
	// Build adds n bytes to what has been built.
	Build(n int) bool
	// Expect announces up to n bytes before a kernel allocates them. Build follows with the actual sizes.
	Expect(n int) bool
}

func (l *Limit) hasMemory() bool { return l != nil && l.Memory != nil }

// HasRoomFor calls Memory.Expect, if there is a Memory.
func (l *Limit) HasRoomFor(n int) bool { return !l.hasMemory() || l.Memory.Expect(n) }

// allows calls Memory.Build, if there is a Memory.
func (l *Limit) allows(n int) bool { return !l.hasMemory() || l.Memory.Build(n) }

// Expect calls Memory.Expect with the result of size, if there is a Memory. It does not return if that refuses.
func (c Caller) Expect(size func() int) {
	if l := c.k.m.ctx.Limit; l.hasMemory() && !l.Memory.Expect(size()) {
		panic(limitReached{})
	}
}

// Stop ends the current evaluations and all later ones. It may be called from any goroutine.
func (l *Limit) Stop() { l.stopped.Store(true) }

// Reached reports whether Stop has been called.
func (l *Limit) Reached() bool { return l != nil && l.stopped.Load() }

// limitReached is the panic with which a kernel leaves an evaluation. Program.within recovers it.
type limitReached struct{}

func (l *Limit) spend(steps int) {
	if l == nil {
		return
	}
	if l.counted {
		l.steps -= steps
	}
	if l.steps < 0 || l.stopped.Load() {
		panic(limitReached{})
	}
}

// Spend accounts for work that the size of the arguments does not bound, before it is done. A step is about one
// comparison of a character. Spend does not return if the evaluation has reached its Limit.
func (c Caller) Spend(steps int) {
	c.k.m.ctx.Meter.Tick()
	c.k.m.ctx.Limit.spend(steps)
}

// Limited reports whether the evaluation has a Limit.
func (c Caller) Limited() bool { return c.k.m.ctx.Limit != nil }

// within runs an evaluation of the rows in sel. If that reaches its limit, within fails all of them and returns false.
func (p *Program) within(sel []int32, evaluate func()) (finished bool) {
	if p.m.ctx.Limit == nil {
		evaluate()
		return true
	}
	p.begun = append(p.begun[:0], sel...) // a filter may overwrite sel
	defer func() {
		switch cause := recover(); cause {
		case nil:
		case limitReached{}:
			for _, r := range p.begun {
				p.m.failWith(r, pgerror.QueryCanceled, ErrLimit, ErrLimit.Error)
			}
		default:
			panic(cause)
		}
	}()
	evaluate()
	return true
}
