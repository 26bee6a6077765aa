package backend

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"sync"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/staleness"
	"github.com/tridentd/tridentd/internal/runtime/run"
)

// Staleness implements query.Pipeline.
func (b *Backend) Staleness(ctx context.Context, required bool) staleness.Report {
	report := b.sourceStaleness(ctx, required)
	report.Drift = b.run.Drift(ctx)
	return report
}

func (b *Backend) sourceStaleness(ctx context.Context, required bool) staleness.Report {
	switch own := b.staleness.Report(); {
	case len(own.Sources) > 0, !b.IsStandby() && b.run.Plan().Cluster == nil:
		return own
	case required:
		return b.relayed.get(ctx, relayEvery, reportTimeout)
	case b.IsStandby():
		return b.relayed.get(ctx, probeEvery, relayPatience)
	}
	return b.relayed.get(ctx, relayEvery, relayPatience)
}

// watchStaleness starts what Staleness needs.
func (b *Backend) watchStaleness() (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	b.relayed = &relayed{ctx: ctx, next: b.relayReport}
	b.staleness = run.NewStaleness(b.run)
	stopWatching := b.staleness.Watch()
	return func() {
		cancel()
		stopWatching()
	}
}

// beginRead completes the reader of an HTTP request. It is called before the snapshot is taken.
func (b *Backend) beginRead(ctx context.Context) *staleness.Reader {
	r := staleness.FromContext(ctx)
	if r.Limit == staleness.DefaultLimit {
		r.Limit = b.run.Plan().MaxStaleness
	}
	r.Report = b.Staleness(ctx, r.Limit > 0)
	r.At = time.Now()
	return r
}

// masterStaleness is the report reportStaleness.
type masterStaleness struct {
	Report staleness.Report
	Txid   batch.Txid // Report is valid for a store that has reached this txid
	Now    time.Time  // by the master's clock
}

func (b *Backend) reportStaleness(ctx context.Context) ([]byte, error) {
	report := b.staleness.Report()
	head, err := b.h.Positions(ctx)
	if err != nil {
		return nil, err
	}
	return json.Marshal(masterStaleness{Report: report, Txid: head.Txid, Now: time.Now()})
}

// askStaleness returns the master's report once it holds for this worker too, with times by this worker's clock.
func (b *Backend) askStaleness(ctx context.Context) (staleness.Report, error) {
	asked := time.Now()
	var m masterStaleness
	if !b.askMaster(ctx, reportStaleness, &m) {
		return staleness.Report{}, errors.New("the master does not answer")
	}
	local := func(t time.Time) time.Time {
		if t.IsZero() {
			return t
		}
		return asked.Add(t.Sub(m.Now))
	}
	for name, s := range m.Report.Sources { // order: each is replaced
		s.Applied, s.Watched = local(s.Applied), local(s.Watched)
		m.Report.Sources[name] = s
	}
	return m.Report, b.h.WaitFor(ctx, m.Txid)
}

// probeStaleness finds out that a standby is current, by catching up with the sources.
func (b *Backend) probeStaleness(ctx context.Context) (staleness.Report, error) {
	asked := time.Now()
	noView := func([]string) []string { return nil } // the fill of a view makes no source stale
	if _, err := b.AwaitViews(ctx, noView); err != nil {
		return staleness.Report{}, err
	}
	if err := b.AwaitSources(ctx); err != nil {
		return staleness.Report{}, err
	}
	report := staleness.Report{Sources: map[string]staleness.Source{}}
	for _, name := range b.current().answers.Sources() {
		report.Sources[name] = staleness.Source{Applied: asked, Watched: asked}
	}
	return report, nil
}

// relayReport returns the next report of a process that does not read the sources. After a failure, that has the times of
// the last one.
func (b *Backend) relayReport(ctx context.Context, last staleness.Report) (_ staleness.Report, ok bool) {
	ctx, cancel := context.WithTimeout(ctx, staleness.WarnAfter)
	defer cancel()
	began, ask := time.Now(), b.askStaleness
	if b.IsStandby() {
		ask = b.probeStaleness
	}
	report, err := ask(ctx)
	if err == nil {
		return report, true
	}
	cause := "this replica has not caught up"
	if ctx.Err() == nil {
		cause += ": " + b.Speller().Error(err).Error()
	}
	report.Sources = map[string]staleness.Source{}
	for _, name := range b.current().answers.Sources() {
		was := last.Sources[name]
		report.Sources[name] = staleness.Source{Applied: was.Applied, Watched: cmp.Or(was.Watched, began), Cause: cause}
	}
	return report, false
}

const (
	// relayEvery is the least time between two requests for a report. There are none without readers.
	relayEvery = time.Second
	// probeEvery replaces it on a standby whose readers have no limit, because a probe queries the sources.
	probeEvery = 10 * time.Second
	// relayPatience is how long such readers wait for a request, if the last report is out of date.
	relayPatience = 100 * time.Millisecond
)

// relayed caches the result of relayReport.
type relayed struct {
	ctx  context.Context // ends when the backend closes
	next func(context.Context, staleness.Report) (_ staleness.Report, ok bool)

	mu      sync.Mutex // guards the fields below; a leaf
	report  staleness.Report
	failed  bool          // the last request has failed
	ended   time.Time     // of the last request
	began   time.Time     // of the running request
	pending chan struct{} // closed when the running request ends; nil if there is none
}

// get starts a request if the report is older than every. If it is twice as old, get waits until that request has ended, or
// has taken as long as patience.
func (r *relayed) get(ctx context.Context, every, patience time.Duration) staleness.Report {
	r.mu.Lock()
	age := time.Since(r.ended)
	if r.pending == nil && age >= every {
		r.pending = make(chan struct{})
		r.began = time.Now()
		go r.refresh(r.report)
	}
	report := r.report
	pending := r.pending
	began := r.began
	r.mu.Unlock()
	if age < 2*every {
		return report
	}
	select {
	case <-pending:
	case <-time.After(patience - time.Since(began)):
	case <-ctx.Done():
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.pending == pending && !r.failed && time.Since(began) < reportTimeout {
		return staleness.Report{} // the age of the last report shows only that there were no readers
	}
	return r.report
}

func (r *relayed) refresh(last staleness.Report) {
	report, ok := r.next(r.ctx, last)
	r.mu.Lock()
	defer r.mu.Unlock()
	r.report, r.failed = report, !ok
	r.ended = time.Now()
	close(r.pending)
	r.pending = nil
}
