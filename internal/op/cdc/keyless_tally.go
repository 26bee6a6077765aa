package cdc

import (
	"slices"

	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/internal/base/mem"
	"github.com/tridentd/tridentd/internal/format/debezium"
)

// tally says how many copies of one row a table has. It keeps the row's changes in the order of their positions, so the
// result does not depend on the order in which partitions arrive, and a truncate removes only what it follows.
type tally struct {
	snapshot span // the copies that the latest snapshot has read; all have one position
	changes  []span
}

// span is one or more inserts and deletes of a row. It turns n copies into max(n+added, least), because deleting a row
// that is not there has no effect.
type span struct {
	first, last  debezium.Position
	table        string // empty if it is unknown, or if there are several
	added, least int64
}

// maxSpans bounds the size of a tally. Beyond it, changes are merged.
const maxSpans = 8

// copies returns the number of copies. unmatched says that a delete has found none.
func (t *tally) copies() (n int64, unmatched bool) {
	n = t.snapshot.added
	for _, s := range t.changes {
		unmatched = unmatched || n+s.added < s.least
		n = max(n+s.added, s.least)
	}
	return n, unmatched
}

// insert adds a copy, before all changes that come after it.
func (t *tally) insert(h *horizon, e *Event) {
	i := slices.IndexFunc(t.changes, func(s span) bool { return h.precedes(e.Position, s.last) })
	if i < 0 {
		i = len(t.changes)
	}
	t.add(h, i, span{first: e.Position, last: e.Position, table: e.Table, added: 1, least: 1})
}

// delete removes a copy, after all changes that may come before it.
func (t *tally) delete(h *horizon, e *Event) {
	i := len(t.changes)
	for i > 0 && h.precedes(e.Position, t.changes[i-1].first) {
		i--
	}
	t.add(h, i, span{first: e.Position, last: e.Position, table: e.Table, added: -1})
}

// add inserts a span at an index. If there are too many, it merges two: those of one transaction, or else the oldest.
func (t *tally) add(h *horizon, at int, s span) {
	t.changes = slices.Insert(t.changes, at, s)
	if len(t.changes) <= maxSpans {
		return
	}
	i := 0
	for k := range maxSpans {
		if t.changes[k].first.SameTransaction(t.changes[k+1].last) {
			i = k
			break
		}
	}
	a, b := &t.changes[i], t.changes[i+1]
	a.added, a.least = a.added+b.added, max(a.least+b.added, b.least)
	if h.precedes(b.first, a.first) {
		a.first = b.first
	}
	if !h.precedes(b.last, a.last) {
		a.last = b.last
	}
	if a.table != b.table {
		a.table = ""
	}
	t.changes = slices.Delete(t.changes, i+1, i+2)
}

// read adds a copy that a snapshot has read. The first copy of a new snapshot replaces all that is known up to it.
func (t *tally) read(h *horizon, e *Event) {
	p, known := e.Position, t.snapshot.added > 0
	switch {
	case known && p.SameSnapshot(t.snapshot.first):
		t.snapshot.added++
		if e.Table != t.snapshot.table {
			t.snapshot.table = ""
		}
	case known && e.arrival != debezium.Reread && h.precedes(p, t.snapshot.first): // it is that of an earlier snapshot
	default:
		t.snapshot = span{first: p, last: p, table: e.Table, added: 1}
		t.changes = slices.DeleteFunc(t.changes, func(s span) bool { return !followsSnapshot(h, s.first, e) })
	}
}

// followsSnapshot reports whether a change that has arrived earlier was committed after the snapshot of an event.
func followsSnapshot(h *horizon, change debezium.Position, e *Event) bool {
	p := e.Position
	// A transaction that was open during the snapshot has lower LSNs, but a later time.
	if h.precedes(p, change) || change.Time > p.Time {
		return true
	}
	// A snapshot's time is taken after its LSN, so it can also be later than that of a change which follows it.
	sameLog := e.arrival != debezium.Reread && change.Time >= h.logStart
	return sameLog && p.LSN != 0 && max(change.LSN, change.Commit[0]) >= p.LSN
}

// isInSnapshot reports whether the latest snapshot has seen a change that arrives after it. A connector that pauses for
// a snapshot sends such changes when it resumes.
func (t *tally) isInSnapshot(h *horizon, change debezium.Position) bool {
	switch p := t.snapshot.first; {
	case t.snapshot.added == 0 || !change.HasCommit():
		return false
	case p.LSN != 0:
		return max(change.LSN, change.Commit[0]) < p.LSN && change.Time < p.Time
	default:
		return p.File != 0 && h.precedes(change, p)
	}
}

// truncate removes the changes that do not come after a truncate. It returns false if it had to guess, because a span
// has changes on both sides of the truncate, or of several tables.
func (t *tally) truncate(n *notice) (exact bool) {
	before, _ := t.copies()
	exact = true
	covers := func(s span) bool {
		other := n.table != "" && s.table != "" && s.table != n.table
		if other || n.after.precedes(n.at, s.first) {
			return false
		}
		exact = exact && !n.after.precedes(n.at, s.last) && (n.table == "" || s.table != "")
		return true
	}
	if t.snapshot.added > 0 && covers(t.snapshot) {
		t.snapshot = span{}
	}
	t.changes = slices.DeleteFunc(t.changes, covers)
	if after, _ := t.copies(); after > before { // an early delete had taken the copy of another table, and the row is gone
		t.add(&n.after, len(t.changes), span{first: n.at, last: n.at, added: before - after})
		return false
	}
	return exact
}

func (t *tally) isEmpty() bool { return t.snapshot.added == 0 && len(t.changes) == 0 }

func (t *tally) append(b []byte) []byte {
	b = enc.AppendBool(b, t.snapshot.added > 0)
	if t.snapshot.added > 0 {
		b = appendSpan(b, t.snapshot)
	}
	return enc.AppendList(b, t.changes, appendSpan)
}

// load sets t to a stored tally, and refers to its bytes. b is nil if there is none.
func (t *tally) load(b []byte) error {
	*t = tally{changes: t.changes[:0]}
	if b == nil {
		return nil
	}
	r := enc.NewReader(b)
	if r.Bool() {
		t.snapshot = readSpan(r)
	}
	for range r.Count(1) {
		t.changes = append(t.changes, readSpan(r))
	}
	return r.Done()
}

func appendSpan(b []byte, s span) []byte {
	b = enc.AppendVarint(enc.AppendVarint(enc.AppendString(b, s.table), s.added), s.least)
	b = enc.AppendBool(s.first.Append(b), s.last != s.first)
	if s.last != s.first {
		b = s.last.Append(b)
	}
	return b
}

func readSpan(r *enc.Reader) span {
	s := span{table: mem.Text(r.Bytes()), added: r.Varint(), least: r.Varint(), first: debezium.ReadPosition(r)}
	s.last = s.first
	if r.Bool() {
		s.last = debezium.ReadPosition(r)
	}
	return s
}
