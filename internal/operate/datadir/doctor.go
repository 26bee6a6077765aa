package datadir

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/doctor"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/base/relname"
	"github.com/tridentd/tridentd/internal/client/ownoutput"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/server"
	"github.com/tridentd/tridentd/sink"
)

// Examine checks the data directory, the machine and every server that the pipeline uses. The checks run concurrently,
// and the findings are in the plan's order.
func Examine(ctx context.Context, t *Target, timeout time.Duration) []doctor.Finding {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	findings, s := examine(ctx, t, timeout, checkStore)
	if !s.running {
		findings = append(findings, viewFindings(refusedViews(t.Plan))...)
	}
	isReadable := s.positions != nil && (s.ready || !s.running)
	if !t.Plan.InSQL || !isReadable || ctx.Err() != nil {
		return findings
	}
	// This comes last, because checkRecord opens the store too.
	plans := begin(ctx, plansSubject, func(ctx context.Context) []doctor.Finding { return checkPlans(ctx, t, s.running) })
	for _, f := range plans.wait(ctx) {
		f.Level = doctor.Warn // also after a timeout
		findings = append(findings, f)
	}
	return findings
}

// ExamineRunning is Examine within the process that runs the pipeline and has the given status. It leaves out
// the PlanFindings.
func ExamineRunning(ctx context.Context, t *Target, st *server.Status, timeout time.Duration) []doctor.Finding {
	findings, _ := examine(ctx, t, timeout, func(context.Context, *Target) store { return runningStore("data "+t.Dir, st) })
	return findings
}

func examine(
	ctx context.Context, t *Target, timeout time.Duration, checkData func(context.Context, *Target) store,
) ([]doctor.Finding, store) {
	pl := t.Plan
	ctx, cancel := context.WithTimeout(phrase.NewContext(ctx, pl.Speller()), timeout)
	defer cancel()
	// The checks of the sources need the store's positions, so the store comes first. A hanging disk must not use up
	// their time.
	opening, stop := context.WithTimeout(ctx, timeout/3)
	defer stop()
	opened := make(chan store, 1)
	findings := begin(opening, "data "+t.Dir, func(ctx context.Context) []doctor.Finding {
		s := checkData(ctx, t)
		opened <- s
		return s.findings
	}).wait(opening)
	var s store
	select {
	case s = <-opened:
	default: // it hangs
	}
	env := doctor.Env{Pipeline: pl.Name, Logger: hclog.NewNullLogger(), Running: s.running, Locked: pl.NewLock() != nil}

	checks := []*check{
		begin(ctx, "disk", func(context.Context) []doctor.Finding { return checkSpace(t.Dir) }),
		begin(ctx, "memory", func(context.Context) []doctor.Finding { return checkMemory(pl.Memory, pl.Batch) }),
	}
	for _, src := range pl.Sources {
		if src.Check == nil {
			continue
		}
		env := env
		ctx := ownoutput.NewContext(ctx, src.OwnOutput)
		env.Source = src.ID
		env.Positions = positionsOf(s.positions, src.ID)
		checks = append(checks, begin(ctx, phrase.Source(src.ID).Spell(pl.Speller()), func(ctx context.Context) []doctor.Finding { return src.Check(ctx, env) }))
	}
	checks = append(checks, checkDatabases(ctx, pl, s)...)
	for _, table := range pl.Statics {
		if table.Check != nil {
			checks = append(checks, begin(ctx, "table "+table.Name, func(ctx context.Context) []doctor.Finding { return table.Check(ctx, env) }))
		}
	}
	for i, out := range pl.Sinks {
		env := env
		env.Sink = relname.Escape(out.Name)
		checks = append(checks, begin(ctx, "sink "+out.Name, func(ctx context.Context) []doctor.Finding { return s.sinks.check(ctx, pl, i, env) }))
	}
	for _, o := range pl.ExternalStates {
		check := func(ctx context.Context) []doctor.Finding { return checkExternalState(ctx, o, env) }
		checks = append(checks, begin(ctx, "state "+o.Schema.Name, check))
	}
	if j := pl.Journal; j != nil {
		s.standing = nil // the directory may be an old copy, or none
		checks = append(checks, begin(ctx, "ledger", func(ctx context.Context) []doctor.Finding { return j.Check(ctx, env) }))
	}
	if k := pl.Coordination; k != nil && k.Check != nil {
		env := env
		env.Positions = s.positions
		checks = append(checks, begin(ctx, k.Describe, func(ctx context.Context) []doctor.Finding {
			found := k.Check(ctx, env)
			if !slices.ContainsFunc(found, func(f doctor.Finding) bool { return f.Level == doctor.OK }) {
				return found // no server is up
			}
			return append(found, checkRecord(ctx, k, s.standing)...)
		}))
	}
	for _, c := range checks {
		findings = append(findings, c.wait(ctx)...)
	}
	if !s.empty || pl.Journal != nil {
		// Without positions a source takes the store for empty, although it may be corrupt or be loaded from the journal.
		findings = slices.DeleteFunc(findings, func(f doctor.Finding) bool {
			return f.Code == batch.CodeStoreMissing && !slices.Contains(s.findings, f)
		})
	}
	return distinct(findings), s
}

// positionsOf returns the positions of one source. The result is nil only if there is no store.
func positionsOf(all []batch.Position, source string) []batch.Position {
	if all == nil {
		return nil
	}
	of := []batch.Position{}
	for _, p := range all {
		if p.Source == source {
			of = append(of, p)
		}
	}
	return of
}

// check is a running check. One that ignores its context is abandoned at the deadline.
type check struct {
	subject string
	done    chan []doctor.Finding
}

// checkReserve returns how long before the deadline a check ends, so that it can still report what it found.
func checkReserve(left time.Duration) time.Duration {
	return max(left/20, min(left/5, 500*time.Millisecond))
}

func begin(ctx context.Context, subject string, f func(context.Context) []doctor.Finding) *check {
	c := &check{subject: subject, done: make(chan []doctor.Finding, 1)}
	cancel := func() {}
	if d, ok := ctx.Deadline(); ok {
		ctx, cancel = context.WithDeadline(ctx, d.Add(-checkReserve(time.Until(d))))
	}
	go func() {
		defer cancel()
		c.done <- f(ctx)
	}()
	return c
}

func (c *check) wait(ctx context.Context) []doctor.Finding {
	select {
	case found := <-c.done:
		return found
	case <-ctx.Done():
	}
	select { // both may have been ready
	case found := <-c.done:
		return found
	default:
	}
	return []doctor.Finding{{
		Level: doctor.Error, Subject: c.subject, Code: doctor.CodeNotChecked, Text: "the check did not finish before the timeout",
		Remedy: "find out what hangs, or raise --timeout",
	}}
}

// distinct removes duplicates, such as the findings of two sources about the same brokers.
func distinct(findings []doctor.Finding) []doctor.Finding {
	var all []doctor.Finding
	for _, f := range findings {
		if !slices.Contains(all, f) {
			all = append(all, f)
		}
	}
	return all
}

// checkSink runs a sink's own check, or if it has none reads its progress.
func checkSink(ctx context.Context, s *plan.Sink, env doctor.Env) []doctor.Finding {
	if s.Check != nil {
		return s.Check(ctx, env)
	}
	return checkProgress(ctx, "sink "+s.Name, s.Open, env)
}

// checkExternalState is like checkSink.
func checkExternalState(ctx context.Context, o *plan.ExternalState, env doctor.Env) []doctor.Finding {
	if o.Check != nil {
		return o.Check(ctx, env)
	}
	return checkProgress(ctx, phrase.State(o.Schema.Name).Spell(phrase.FromContext(ctx)), o.Open, env)
}

func checkProgress[S sink.Sink](
	ctx context.Context, subject string, open func(plan.Env) (S, error), env doctor.Env,
) []doctor.Finding {
	out, err := open(plan.Env{Logger: env.Logger})
	if err != nil {
		return []doctor.Finding{doctor.Of(subject, phrase.FromContext(ctx).Error(err))}
	}
	defer out.Close(ctx) //nolint:errcheck // nothing was written
	p, err := out.Progress(ctx)
	switch {
	case err != nil:
		return []doctor.Finding{doctor.Of(subject, phrase.FromContext(ctx).Error(err))}
	case p.Txid == 0:
		return []doctor.Finding{{Subject: subject, Text: "has been given nothing yet"}}
	}
	return []doctor.Finding{{Subject: subject, Text: fmt.Sprintf("holds the output up to txid %d, of epoch %d", p.Txid, p.Epoch)}}
}
