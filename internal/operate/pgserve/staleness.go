package pgserve

import (
	"context"
	"time"

	"github.com/tridentd/tridentd/internal/base/pgerror"
	"github.com/tridentd/tridentd/internal/base/staleness"
)

const maxStalenessName = "tridentd.max_staleness"

// staleWarningEvery is the least time between two warnings about stale rows in a session.
const staleWarningEvery = time.Minute

// freshness is what a session knew about the sources when it took a snapshot.
type freshness struct {
	report staleness.Report
	at     time.Time
	// caughtUp says that it has waited for the sources, which the report may not show yet.
	caughtUp bool
	rewound  bool // see staleness.Reader
}

// freshness returns how stale the sources are now. Call it after awaitWrites, and before the snapshot is taken.
func (s *session) freshness(ctx context.Context) freshness {
	report := s.server.pipeline.Staleness(ctx, s.settings.maxStaleness > 0)
	return freshness{report: report, at: time.Now(), caughtUp: s.settings.readAfter.now}
}

// checkingStaleness returns the context for a query that reads a view.
func (s *session) checkingStaleness(ctx context.Context, v *view) context.Context {
	r := &staleness.Reader{Report: v.freshness.report, At: v.freshness.at, Rewound: v.freshness.rewound}
	r.Warn = s.warnOnce
	r.CaughtUp = v.freshness.caughtUp
	r.Limit = s.settings.maxStaleness
	r.Observe = s.warnIfStale
	return staleness.NewContext(ctx, r)
}

func (s *session) warnIfStale(m staleness.Measure) {
	if m.Condition() != staleness.Stale || time.Since(s.warnedOfStale) < staleWarningEvery {
		return
	}
	s.warnedOfStale = time.Now()
	s.warn(failure(pgerror.Warning, "%s", m).
		withHint("tridentd.sources shows the status of each source; SET " + maxStalenessName + " makes this an error"))
}
