package lifecycle

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/delay"
)

// The pause before refused rows are retried doubles between these limits.
const (
	firstPause = 2 * time.Second
	maxPause   = 5 * time.Minute
	// A lock ends without a repair, so the sink is retried more often.
	maxLockPause = 15 * time.Second
	// A retry of a lookup burdens no destination.
	maxLookupPause = 15 * time.Second
)

// Sink describes a sink that can be held.
type Sink struct {
	Name   string
	Tables []string // the tables that it reads
	Ties   []string // the sinks that share a table or a foreign key with it
}

// Trials says which batches are on trial, which means that they can be planned again without the rows that fail. A row
// that a destination refuses in any other batch ends the run.
type Trials uint8

// The choices of Trials.
const (
	AfterChanges Trials = iota // the batches that correct a sink or read an added table
	EveryBatch                 // under follow_schema
	NoBatch                    // in a bounded run
)

// Sinks decides which sinks each batch holds, and which tables are paused. It is immutable: Step returns a new value.
type Sinks struct {
	All    []Sink
	Trials Trials

	states    map[string]state // by the name of a sink or a table; their names never collide
	rehearsed []string
	lacking   Lacking
	blocked   LookupsBlocked
	dropped   batch.Txid
}

type state struct {
	hold     Cause      // why the next batch holds the sink
	lastHeld batch.Txid // 0 once a later batch has corrected the sink
	foreseen Foreseen

	refusal Cause // remains until a retry has committed
	pause   time.Duration
	retry   time.Time // the time of the next retry; zero once it has passed
}

// Batch is what the machine knows of a batch.
type Batch struct {
	Txid batch.Txid
	Held []string
	// Sinks and Tables are on trial: if the batch fails on their rows, it is planned again without those.
	Sinks, Tables []string
	// Streams are those that the batch reads or may find idle, and that a LookupFailed event can name.
	Streams []string
}

// OnTrial reports whether the batch may be withdrawn. No later one may be recorded before it has committed.
func (b Batch) OnTrial() bool { return len(b.Sinks)+len(b.Tables) > 0 }

// Fault says what has made a batch fail.
type Fault uint8

// The faults.
const (
	OfRun         Fault = iota // the coordinator retries the batch, or stops
	OfRows                     // a query or a destination refuses some of the rows
	OfDestination              // the destination cannot take valid rows, for example because it lacks a partition
	OfLostRows                 // the destination lacks what the sink has written before a hold
	OfLock                     // another session has locked the destination
)

// CanAvoid reports whether a failed batch is planned again without some rows. sink is the one that has failed, or "".
func (m Sinks) CanAvoid(b Batch, sink string, fault Fault) bool {
	if slices.Contains(b.Sinks, sink) {
		return fault == OfRows || fault == OfLostRows || fault != OfRun && m.Trials == EveryBatch
	}
	return fault == OfRows && len(b.Tables) > 0
}

// Step returns the machine after an event, and what has to be done about that.
func (m Sinks) Step(ev Event) (Sinks, []Action) {
	states := map[string]state{}
	maps.Copy(states, m.states)
	m.states = states
	actions := ev.apply(&m)
	return m, actions
}

func (m *Sinks) update(name string, change func(*state)) {
	s := m.states[name]
	change(&s)
	m.states[name] = s
}

func (ev Tick) apply(m *Sinks) []Action {
	for name, s := range m.states { // order: each is independent
		if !ev.Now.Before(s.retry) {
			m.update(name, func(s *state) { s.retry = time.Time{} })
		}
	}
	return nil
}

func (ev Planning) apply(m *Sinks) (actions []Action) {
	causes := map[string]Cause{}
	hold := func(sink string, cause Cause) {
		causes[sink] = cause
		for _, tied := range m.Group(sink) {
			causes[tied] = cmp.Or(causes[tied], Cause{Kind: Tied, Subject: sink})
		}
	}
	for _, sink := range m.All {
		if cause := m.ownCause(sink, ev); cause.Kind != None {
			hold(sink.Name, cause)
		}
	}
	for _, sink := range slices.Sorted(maps.Keys(m.lacking)) {
		hold(sink, Cause{Kind: Unavailable, Detail: m.lacking[sink]})
	}
	for _, sink := range m.All {
		was, is := m.states[sink.Name].hold, causes[sink.Name]
		if was != is {
			m.update(sink.Name, func(s *state) { s.hold = is })
		}
		if was.Kind != is.Kind || was.Subject != is.Subject {
			actions = append(actions, Action{Name: sink.Name, Cause: is})
		}
	}
	return actions
}

// ownCause returns the first cause that holds a sink, apart from its ties. An incomplete table takes precedence over a
// failing query, because it may be the reason for the failure.
func (m *Sinks) ownCause(sink Sink, ev Planning) (cause Cause) {
	s, found := m.states[sink.Name], ev.Found[sink.Name]
	switch {
	case m.IsPaused(sink.Name):
		return s.refusal
	case s.foreseen.Txid > ev.Head:
		found = Cause{Kind: QueryFails, Detail: s.foreseen.Detail}
	case found.Kind == None && slices.Contains(m.rehearsed, sink.Name):
		found.Kind = Rehearsed
	}
	for _, table := range sink.Tables {
		cause = cmp.Or(cause, ev.Found[table])
	}
	return cmp.Or(cause, found)
}

func (ev Planned) apply(m *Sinks) []Action {
	for _, name := range ev.Held {
		m.update(name, func(s *state) { s.lastHeld = ev.Txid })
	}
	return nil
}

func (ev Committed) apply(m *Sinks) []Action {
	for _, name := range slices.Concat(ev.Sinks, ev.Tables, ev.Streams) {
		// A later batch may have held or paused it already.
		if s, known := m.states[name]; known && s.lastHeld <= ev.Txid && !m.IsPaused(name) {
			m.states[name] = state{hold: s.hold, foreseen: s.foreseen}
		}
	}
	return nil
}

func (ev Failed) apply(m *Sinks) (actions []Action) {
	longest := maxPause
	kind, names := TablePaused, ev.Batch.Tables
	if slices.Contains(ev.Batch.Sinks, ev.Sink) {
		kind, names = Refused, []string{ev.Sink}
		if ev.Fault == OfDestination || ev.Fault == OfLostRows {
			kind = Broken
		} else if ev.Fault == OfLock {
			kind = Locked
			longest = maxLockPause
		}
	}
	for _, name := range names {
		actions = append(actions, m.pause(Cause{Kind: kind, Subject: name, Detail: ev.Detail}, ev.Now, longest))
	}
	return actions
}

// pause makes the subject of a cause wait for a retry, for twice as long as the last time.
func (m *Sinks) pause(cause Cause, now time.Time, longest time.Duration) Action {
	s := m.states[cause.Subject]
	s.refusal = cause
	s.pause = delay.Next(s.pause, firstPause, longest)
	s.retry = now.Add(s.pause)
	m.states[cause.Subject] = s
	return Action{Name: cause.Subject, Cause: cause, RetryIn: s.pause}
}

func (ev LookupFailed) apply(m *Sinks) (actions []Action) {
	for _, name := range ev.Streams {
		cause := Cause{Kind: LookupFails, Subject: name, Detail: ev.Detail}
		actions = append(actions, m.pause(cause, ev.Now, maxLookupPause))
	}
	return actions
}

func (ev LookupsBlocked) apply(m *Sinks) (actions []Action) {
	for _, name := range slices.Sorted(maps.Keys(m.blocked)) {
		if ev[name] == "" {
			actions = append(actions, Action{Name: name})
		}
	}
	for _, name := range slices.Sorted(maps.Keys(ev)) {
		if m.states[name].refusal.Kind == LookupFails { // the correction ends the pause, so no retry is needed
			delete(m.states, name)
		}
		if m.blocked[name] == "" {
			actions = append(actions, Action{Name: name, Cause: Cause{Kind: LookupFails, Subject: name, Detail: ev[name]}})
		}
	}
	m.blocked = ev
	return actions
}

func (RetryLookups) apply(m *Sinks) []Action {
	for name, s := range m.states { // order: each is independent
		if s.refusal.Kind == LookupFails {
			m.update(name, func(s *state) { s.retry = time.Time{} })
		}
	}
	return nil
}

func (ev Dropped) apply(m *Sinks) []Action {
	m.dropped = ev.Txid
	return nil
}

func (ev Foreseen) apply(m *Sinks) []Action {
	m.update(ev.Sink, func(s *state) { s.foreseen = ev })
	return nil
}

func (ev Rehearsing) apply(m *Sinks) []Action {
	m.rehearsed = ev
	return nil
}

func (ev Lacking) apply(m *Sinks) []Action {
	m.lacking = ev
	return nil
}

func (ev Tying) apply(m *Sinks) []Action {
	m.All = slices.Clone(m.All)
	for i, s := range m.All {
		m.All[i].Ties = ev[s.Name]
	}
	return nil
}

// Batch describes a batch that holds some sinks, and reads some added tables that are not complete yet.
func (m Sinks) Batch(txid batch.Txid, held, added []string) Batch {
	b := Batch{Txid: txid, Held: held}
	if m.Trials == NoBatch {
		return b
	}
	b.Tables = added
	for _, s := range m.All {
		if (m.Trials == EveryBatch || m.states[s.Name].lastHeld != 0) && !slices.Contains(held, s.Name) {
			b.Sinks = append(b.Sinks, s.Name)
		}
	}
	return b
}

// Group returns a sink and those that are tied to it, directly or not.
func (m Sinks) Group(name string) []string {
	group := []string{name}
	for i := 0; i < len(group); i++ {
		for _, s := range m.All {
			if slices.Contains(s.Ties, group[i]) && !slices.Contains(group, s.Name) {
				group = append(group, s.Name)
			}
		}
	}
	return group
}

// LacksView reports whether the last Lacking event names a sink, or one that is tied to it.
func (m Sinks) LacksView(name string) bool {
	for sink := range m.lacking { // order: any one decides
		if slices.Contains(m.Group(sink), name) {
			return true
		}
	}
	return false
}

// IsHeld reports whether the next batch holds a sink.
func (m Sinks) IsHeld(name string) bool { return m.states[name].hold.Kind != None }

// Held returns the sorted names of the sinks that the next batch holds.
func (m Sinks) Held() []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(m.states)), func(name string) bool { return !m.IsHeld(name) })
}

// IsPaused reports whether a table or a sink waits for a retry, or for the correction of a row that it looks up.
func (m Sinks) IsPaused(name string) bool {
	return !m.states[name].retry.IsZero() || m.blocked[name] != ""
}

// WaitsForLookup reports whether a table is paused with the cause LookupFails.
func (m Sinks) WaitsForLookup(name string) bool {
	return m.IsPaused(name) && m.refusalOf(name).Kind == LookupFails
}

func (m Sinks) refusalOf(name string) Cause {
	if detail := m.blocked[name]; detail != "" {
		return Cause{Kind: LookupFails, Subject: name, Detail: detail}
	}
	return m.states[name].refusal
}

// Why returns the cause that users see for a table, or for a sink that reads some tables.
func (m Sinks) Why(name string, tables ...string) Cause {
	cause := m.refusalOf(name)
	for _, table := range tables {
		if kind := m.refusalOf(table).Kind; kind != None {
			cause = cmp.Or(cause, Cause{Kind: kind, Subject: table})
		}
	}
	return cmp.Or(cause, m.states[name].hold)
}

// NeedsBatch reports whether a batch must run even without data, because only a commit ends a failure or a refusal.
func (m Sinks) NeedsBatch(txid batch.Txid) bool {
	retries := func(s Sink) bool { return m.states[s.Name].refusal.Kind != None && !m.IsHeld(s.Name) }
	return m.dropped == txid || slices.ContainsFunc(m.All, retries)
}

// NextRetry returns when the first pause ends, or the zero time.
func (m Sinks) NextRetry() (first time.Time) {
	for _, s := range m.states { // order: a minimum
		if !s.retry.IsZero() && (first.IsZero() || s.retry.Before(first)) {
			first = s.retry
		}
	}
	return first
}
