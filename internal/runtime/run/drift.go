package run

import (
	"context"
	"sync"
	"time"

	"github.com/tridentd/tridentd/internal/base/staleness"
	"github.com/tridentd/tridentd/internal/client/receiver"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/inbox"
)

// driftMaxAge is how long readers share one result of Drift.
const driftMaxAge = time.Second

// driftCache has the last result of Drift.
type driftCache struct {
	mu    sync.Mutex // guards the fields below; held while the store is read
	plan  *plan.Plan
	at    time.Time
	drift staleness.Drift
}

// Drift returns the views and functions that have changed in a database and not in the file. They come from the store,
// so a standby knows them too, and so does a process that cannot reach the database. If the store cannot be read, the
// last result stands.
func (s *Supervisor) Drift(ctx context.Context) staleness.Drift {
	c := &s.drift
	c.mu.Lock()
	defer c.mu.Unlock()
	own := s.Plan()
	if c.plan == own && time.Since(c.at) < driftMaxAge {
		return c.drift
	}
	found, err := s.readDrifts(ctx, own)
	if err != nil {
		return c.drift
	}
	c.plan = own
	c.at = time.Now()
	c.drift = staleness.Drift{ByView: map[string][]string{}}
	for _, d := range found {
		c.drift.Causes = append(c.drift.Causes, d.Cause())
		for _, view := range d.Affects {
			c.drift.ByView[view] = append(c.drift.ByView[view], d.Cause())
		}
	}
	return c.drift
}

// readDrifts returns the drifts of the version that answers readers. During a rollout, that may not be this process's
// own version.
func (s *Supervisor) readDrifts(ctx context.Context, own *plan.Plan) ([]receiver.Drift, error) {
	if len(own.DatabaseTables()) == 0 {
		return nil, nil
	}
	answers, snap, err := s.Read()
	if err != nil {
		return nil, err
	}
	defer snap.Close() //nolint:errcheck // it only reads
	return inbox.Drifts(ctx, snap, answers.Plan())
}
