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
	stopped atomic.Bool
	// A counted limit allows only so many more steps. It belongs to one evaluation.
	counted bool
	steps   int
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
func (c Caller) Spend(steps int) { c.k.m.ctx.Limit.spend(steps) }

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
