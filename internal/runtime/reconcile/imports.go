package reconcile

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/lifecycle"
)

// maxUnsettled is the number of checks after which changes are applied although more keep coming.
const maxUnsettled = 12

// importer is the part of the wanted version that comes from the database's views. The store records an import with the
// plan, and all other processes read it from there.
//
// Each view that needs a fill is a change of its own, so that others can overtake it. One more change, the remainder,
// stands for all else: tables, removals, refusals and held sinks. Every attempt to import includes that.
type importer struct {
	log         hclog.Logger
	views       *viewReader
	hasStandbys bool

	demand  atomic.Pointer[demand]
	filling atomic.Pointer[plan.Plan] // see Outlook.Importing
	trouble atomic.Pointer[error]     // why the last attempt has changed nothing, or nil

	withdrawn atomic.Pointer[map[string]string] // the last Outlook.Withdrawn, or nil
	outlook   atomic.Pointer[knownOutlook]      // nil while the running plan is current
	attempted atomic.Pointer[plan.Import]       // see Controller.Attempted

	// The loop owns these fields.
	difference difference
	dropped    lifecycle.DroppedViews
	differing  time.Time    // since when definitions have been waiting for an attempt; zero if none are
	applying   *plan.Import // the definitions of the running attempt, or nil
	separated  string       // the digest of the definitions whose remainder must not wait for their views
}

// awaitsReading reports whether the first reading for a plan is still to come.
func (m *importer) awaitsReading(p *plan.Plan) bool {
	return p.Import() != nil && m.difference.running == nil && m.views.trouble.Load() == nil
}

func (m *importer) changes(running Running) (all []lifecycle.Change) {
	r := m.views.current(running.Plan)
	if r == nil {
		m.difference = difference{}
		return nil
	}
	if m.difference.running != running.Plan || m.difference.found != r.found {
		m.difference = differenceOf(running.Plan, r.found)
	}
	m.difference.keep(m.keptViews(running, r.found))
	d := m.difference
	isAwaited := m.takeDemand()
	remainder := m.remainder(running, isAwaited)
	isDue := m.hasSettled(r) || isAwaited || remainder.Priority == lifecycle.Repair || d.discards()
	remainder.Waits = !isDue || running.Opening || m.views.trouble.Load() != nil
	if d.withdrawal != nil {
		all = append(all, m.withdrawal(running))
	}
	if d.have.Digest != d.found.Digest || d.have.Partial || !d.have.NoSpareTable || d.discards() {
		all = append(all, remainder)
	}
	for _, view := range d.views {
		c := lifecycle.Change{ChangeID: d.idOf(view), Priority: lifecycle.Ordinary, Waits: remainder.Waits}
		for _, input := range d.inputs[view] {
			if slices.Contains(d.views, input) && !d.hasFailed(input) {
				c.Needs = append(c.Needs, d.idOf(input))
			}
		}
		all = append(all, c)
	}
	if len(all) == 0 {
		m.differing = time.Time{}
		m.trouble.Store(nil)
		m.filling.Store(nil)
	}
	return all
}

func (d difference) idOf(view string) lifecycle.ChangeID {
	return lifecycle.ChangeID{Kind: lifecycle.Import, Name: view, Version: d.found.Relations[view]}
}

// takeDemand reports whether a reader has waited for the definitions. If it needs none of the views that are being
// filled, the remainder becomes a new change, which overtakes them.
func (m *importer) takeDemand() bool {
	d, demand := m.difference, m.demand.Load()
	if demand == nil || demand.digest != d.found.Digest {
		return false
	}
	if IsCurrent(d.running, d.found) {
		m.demand.CompareAndSwap(demand, nil)
		return false
	}
	isFilled := func(name string) bool { return slices.Contains(d.views, name) }
	if m.applying != nil && m.applying.Digest == demand.digest && !slices.ContainsFunc(demand.names, isFilled) {
		m.separated = demand.digest
	}
	return true
}

// hasSettled reports whether the definitions have been stable for one check. A deployment often has several steps.
func (m *importer) hasSettled(r *reading) bool {
	if m.differing.IsZero() {
		m.differing = time.Now()
	}
	every := r.file.Following.Views.Every
	return r.began.Sub(r.since) >= every || time.Since(m.differing) >= maxUnsettled*every
}

func (m *importer) remainder(running Running, isAwaited bool) lifecycle.Change {
	d := m.difference
	c := lifecycle.Change{Priority: lifecycle.Ordinary, Incidental: true}
	c.ChangeID = lifecycle.ChangeID{Kind: lifecycle.Import, Version: fmt.Sprint(d.found.Digest, d.wanted.Dropped)}
	if m.separated == d.found.Digest {
		c.Name = "(separated)"
	}
	onlyRemoves := d.have.Covers(d.found) || m.applying != nil && m.applying.Covers(d.found)
	switch {
	case d.repairsTable(running), running.Slow && d.discards():
		c.Priority = lifecycle.Repair
	case onlyRemoves && !isAwaited && len(d.have.Held) == len(d.have.Deferred):
		c.Priority = lifecycle.Background
	}
	return c
}

// repairsTable reports whether the definitions declare a suspended table differently, or have it under another name.
func (d difference) repairsTable(running Running) bool {
	if running.Exec == nil || d.have.Digest == d.found.Digest || d.have.Covers(d.found) {
		return false
	}
	for _, in := range running.Exec.Inboxes() {
		for _, t := range in.States() {
			if t.Suspension != nil && d.have.Relations[t.Name] != d.found.Relations[t.Name] {
				return true
			}
		}
	}
	return false
}

// withdrawal returns the change that records withdrawn and replaced views in the store. The leader's readers and sinks
// have the Outlook meanwhile, so it interrupts a fill only for the sake of standbys.
func (m *importer) withdrawal(running Running) lifecycle.Change {
	d := m.difference
	c := lifecycle.Change{Priority: lifecycle.Background, Incidental: true, Waits: running.Opening}
	c.ChangeID = lifecycle.ChangeID{Kind: lifecycle.Withdrawal, Version: d.found.Digest}
	isUnmarked := func(view string) bool { return !slices.Contains(d.have.Replaced, view) }
	refusesMore := len(d.withdrawal.Refused) > len(d.have.Refused)
	if m.hasStandbys && (refusesMore || slices.ContainsFunc(d.withdrawal.Replaced, isUnmarked)) {
		c.Priority = lifecycle.Repair
	}
	return c
}

// attempt publishes its definitions before it checks that they are the latest. So a reader that has read later ones
// either sees the attempt, or prevents it.
func (m *importer) attempt(host Host, _ Running, changes []lifecycle.Change) work {
	found := m.difference.found
	m.attempted.Store(found)
	w := m.workFor(host, changes)
	if latest := m.views.latest.Load(); latest == nil || latest.found.Digest != found.Digest {
		w.run = func(context.Context) error { return errOvertaken }
	}
	return work{run: w.run, end: func(err error, pause time.Duration) {
		m.attempted.Store(nil)
		w.end(err, pause)
	}}
}

func (m *importer) workFor(host Host, changes []lifecycle.Change) work {
	a := &importAttempt{importer: m, host: host, difference: m.difference, isAlone: len(changes) == 1}
	if changes[0].Kind == lifecycle.Withdrawal {
		run := func(ctx context.Context) error { return a.apply(ctx, a.difference.withdrawal) }
		return work{run: run, end: func(err error, _ time.Duration) {
			if err != nil && !errors.Is(err, errOvertaken) {
				m.log.Warn("the views that the database has withdrawn stay in the store until its other changes are applied",
					"error", err)
			}
		}}
	}
	a.others = slices.DeleteFunc(slices.Clone(m.difference.views), func(view string) bool {
		return slices.ContainsFunc(changes, func(c lifecycle.Change) bool { return c.Name == view })
	})
	m.applying = m.difference.found
	m.differing = time.Time{}
	m.trouble.Store(nil)
	return work{run: a.run, end: func(err error, pause time.Duration) {
		m.applying = nil
		if err != nil && !errors.Is(err, errOvertaken) {
			m.log.Warn("the database's views cannot be imported", "error", a.causeOf(err), "retry_in", pause)
		}
	}}
}
