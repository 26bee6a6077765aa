package pgsource

import (
	"fmt"
	"time"

	"github.com/tridentd/tridentd/internal/format/pgoutput"
)

// minFallback limits how often a transaction is decoded twice. It also lets the slot move past the one that has caused
// the fallback, which a new connection would otherwise make the server read again.
const minFallback = 10 * time.Minute

// fallback is a period in which the receiver asks only for committed transactions.
type fallback struct {
	// commit is the position of the transaction that has caused it. If that had not committed, this is 0, and the fallback
	// lasts as long as the receiver: another attempt might never get further.
	commit pgoutput.LSN
	passed time.Time // when the stream was first seen beyond commit
}

var errOtherProtocol = fmt.Errorf("the protocol changes, so %w", errStartAgain)

// fallBackOn returns nil if cause is nil. Otherwise it begins a fallback, and ends the session. So a fault that only an
// early transfer runs into never stops the pipeline.
func (d *decoder) fallBackOn(cause error) error {
	if cause == nil {
		return nil
	}
	d.fallback = &fallback{commit: d.commit}
	d.env.Logger.Info("for now, large transactions are received only after their commit", "cause", cause)
	return errOtherProtocol
}

// endFallback ends the session if a fallback is over. It is called between two transactions.
func (d *decoder) endFallback() error {
	f := d.fallback
	if f == nil || f.commit == 0 || d.position() <= f.commit {
		return nil
	}
	if f.passed.IsZero() {
		f.passed = time.Now()
	}
	isResyncing := d.forks.Load() > 0
	if time.Since(f.passed) < minFallback || isResyncing {
		return nil
	}
	d.fallback = nil
	d.env.Logger.Info("large transactions are received before their commit again")
	return errOtherProtocol
}
