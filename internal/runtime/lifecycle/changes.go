package lifecycle

import (
	"slices"
	"time"

	"github.com/tridentd/tridentd/internal/base/delay"
)

const (
	// firstPatience is how long the first fill for a change is left alone. It doubles whenever a fill is overtaken.
	firstPatience = time.Second
	// comebackFactor multiplies the patience of a change that has had an attempt, to give the time for which it leaves
	// another fill alone. Two slow changes thus seldom interrupt each other, but an endless one stops none.
	comebackFactor = 8
	maxPatience    = 30 * 24 * time.Hour
	// maxPassed is how many attempts for new changes may go before an older change gets its turn.
	maxPassed = 4
	// The pause after a failed attempt doubles between these limits.
	firstChangePause = time.Second
	maxChangePause   = 5 * time.Minute
	maxOutagePause   = 10 * time.Second
)

// ChangeKind says which part of the wanted version a change belongs to.
type ChangeKind uint8

// The kinds of changes.
const (
	Withdrawal ChangeKind = iota // records that the database has dropped, forbidden or replaced views
	Adoption                     // takes the database's types for a table
	Import                       // takes the database's definitions
	Edit                         // takes another version of the file
	Heal                         // fills a suspended view
)

// Priority decides which change goes first, and which fills it interrupts.
type Priority uint8

// The priorities.
const (
	Background Priority = iota // interrupts only a fill that is stalled
	Ordinary                   // interrupts a fill whose patience has run out, unless that is a repair
	Requested                  // a user waits for it, so it interrupts those above at once
	Repair                     // views are stale until it is applied, so it interrupts those above at once
)

// ChangeID identifies a change. One with another Version is a new change.
type ChangeID struct {
	Kind          ChangeKind
	Name, Version string
}

// Change is a difference between the wanted and the running version.
type Change struct {
	ChangeID
	Priority Priority
	// Needs has all changes that must be applied before this one or together with it, including indirect ones.
	Needs []ChangeID
	// Waits says that no attempt may begin for it yet.
	Waits bool
	// Incidental says that its attempt remains useful when this change is no longer wanted.
	Incidental bool
}

// Phase is what an attempt is doing.
type Phase uint8

// The phases.
const (
	Busy    Phase = iota // it compiles or switches, which no other change interrupts
	Filling              // it computes rows
	Stalled              // its fill waits for a server, so an interruption loses nothing
)

// Ending is how an attempt has ended.
type Ending uint8

// The endings.
const (
	Finished    Ending = iota // those of its changes that are still wanted have failed
	Unreachable               // it has failed because of what may be an outage
	Interrupted
)

// Changes decides in which order the running version of a pipeline moves toward the wanted one. One attempt runs at a
// time. New changes of one kind share an attempt, so that a table is read once for all of them. They stay together if
// it is interrupted, and are tried one by one if it fails. The zero value is ready to use.
type Changes struct {
	wanted  []Change
	groups  map[ChangeID]*changeGroup // lacks the changes that have had no attempt
	attempt []Change                  // nil unless one is running
	running *changeGroup
	since   time.Time // when the attempt began to fill; zero before that
	passed  int       // how many attempts in a row have gone before an older change
}

// changeGroup is the history of some changes that are attempted together.
type changeGroup struct {
	patience time.Duration
	lost     time.Duration // the length of its longest fill that was interrupted
	pause    time.Duration // zero until an attempt has failed
	due      time.Time
}

// Want replaces the differences between the two versions. It forgets the history of all other changes.
func (m *Changes) Want(all []Change) {
	groups := map[ChangeID]*changeGroup{}
	for _, c := range all {
		if g := m.groups[c.ChangeID]; g != nil {
			groups[c.ChangeID] = g
		}
	}
	m.wanted = all
	m.groups = groups
}

// Begin returns the changes of the next attempt, or nil if none is due. The caller reports its end to End.
func (m *Changes) Begin(now time.Time) []Change {
	ready := m.ready(now)
	if len(ready) == 0 {
		return nil
	}
	first := ready[0]
	for _, c := range ready {
		if m.precedes(c, first) {
			first = c
		}
	}
	g := m.groups[first.ChangeID]
	m.passed++
	if g != nil || !slices.ContainsFunc(ready, func(c Change) bool { return m.groups[c.ChangeID] != nil }) {
		m.passed = 0
	}
	m.attempt = slices.DeleteFunc(ready, func(c Change) bool { return c.Kind != first.Kind || m.groups[c.ChangeID] != g })
	if g == nil {
		g = &changeGroup{patience: firstPatience}
	}
	for _, c := range m.attempt {
		m.groups[c.ChangeID] = g
	}
	m.running = g
	m.since = time.Time{}
	return m.attempt
}

// ready returns the changes that an attempt could begin with.
func (m *Changes) ready(now time.Time) (all []Change) {
	for _, c := range m.wanted {
		g := m.groups[c.ChangeID]
		isDue := g == nil || g != m.running && !now.Before(g.due)
		isApart := func(need ChangeID) bool { return m.groups[need] != g }
		if isDue && !c.Waits && !slices.ContainsFunc(c.Needs, isApart) {
			all = append(all, c)
		}
	}
	return all
}

// precedes reports whether a goes before b. New changes go first, by priority, and the others take turns.
func (m *Changes) precedes(a, b Change) bool {
	ga, gb := m.groups[a.ChangeID], m.groups[b.ChangeID]
	switch {
	case ga != nil && gb != nil:
		return ga.due.Before(gb.due)
	case ga != nil || gb != nil:
		return (ga == nil) == (m.passed < maxPassed)
	case a.Kind == Withdrawal || b.Kind == Withdrawal: // it needs no fill
		return a.Kind == Withdrawal
	}
	return a.Priority > b.Priority
}

// Interrupts reports whether the running attempt should end, because it is no longer wanted or another overtakes it.
func (m *Changes) Interrupts(now time.Time, phase Phase) bool {
	priority := Repair
	isWanted := false
	for _, c := range m.attempt {
		stays := m.groups[c.ChangeID] == m.running
		if !stays && !c.Incidental {
			return true
		}
		isWanted = isWanted || stays
		priority = min(priority, c.Priority)
	}
	if phase == Busy || m.attempt[0].Kind == Withdrawal {
		return false
	}
	if m.since.IsZero() {
		m.since = now
	}
	filled := now.Sub(m.since)
	mayYield := phase == Stalled || filled >= m.running.patience
	return slices.ContainsFunc(m.ready(now), func(c Change) bool {
		switch g := m.groups[c.ChangeID]; {
		case g == nil && c.Priority >= Requested:
			return mayYield || c.Priority > priority
		case g != nil && g.pause > 0 && c.Priority < Repair && phase == Filling && filled < 2*m.running.lost:
			return false // retries never end, and the patience alone would take many of them to outgrow their pause
		case priority == Background && c.Priority > Background:
			return mayYield
		case g != nil && filled < comebackFactor*g.patience:
			return false
		case c.Priority == Background, priority == Repair && c.Priority < Repair:
			return phase == Stalled
		case !isWanted && c.Kind == m.attempt[0].Kind: // its successor would repeat the fill, with the first patience
			return phase == Stalled
		}
		return mayYield
	})
}

// End takes the ending of the running attempt. It returns the pause for those of its changes that stay wanted.
func (m *Changes) End(now time.Time, ending Ending) (pause time.Duration) {
	g := m.running
	if ending == Interrupted {
		g.patience = min(2*g.patience, maxPatience)
		if !m.since.IsZero() {
			g.lost = max(g.lost, now.Sub(m.since))
		}
	} else {
		pause = delay.Next(g.pause, firstChangePause, maxChangePause)
		if ending == Unreachable {
			pause = min(pause, maxOutagePause)
		}
		g.pause = pause
	}
	g.due = now.Add(pause)
	separates := ending == Finished || pause > firstChangePause // one outage blames nobody
	for _, c := range m.attempt {
		if separates && m.groups[c.ChangeID] == g {
			m.groups[c.ChangeID] = new(*g)
		}
	}
	m.attempt = nil
	m.running = nil
	return pause
}
