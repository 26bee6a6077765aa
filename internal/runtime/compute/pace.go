package compute

import (
	"sync/atomic"
	"time"
)

// A stage with little input runs its ranges or shards in the calling goroutine alone, because waking another thread
// would cost more than the work. Little input can still be much work: a user's function may be slow, and one row may
// match thousands. So a stage runs alone only if it was quick the last time, and only for aloneTime.
const (
	aloneTime    = 4 * time.Millisecond
	aloneBytes   = 256 << 10 // the limit on the size of an exchange's deltas
	aloneOffsets = 1024      // the limit on the offsets in all ranges together
)

// pace remembers whether the last run of a stage was quick. The zero value says that it was not. It is safe for
// concurrent use.
type pace struct{ quick atomic.Bool }

// stint is one run of a stage that could use several goroutines.
type stint struct {
	pace  *pace
	now   func() time.Time
	began time.Time
	alone bool
}

// begin starts a run. small says that it has little input.
func (p *pace) begin(now func() time.Time, small bool) stint {
	return stint{pace: p, now: now, began: now(), alone: small && p.quick.Load()}
}

// staysAlone reports whether the calling goroutine still does all the work.
func (s *stint) staysAlone() bool {
	s.alone = s.alone && s.isQuick()
	return s.alone
}

func (s *stint) isQuick() bool { return s.now().Sub(s.began) < aloneTime }

// end notes how long the run has taken.
func (s *stint) end() { s.pace.quick.Store(s.isQuick()) }
