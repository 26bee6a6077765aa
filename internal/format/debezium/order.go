package debezium

import "github.com/tridentd/tridentd/internal/base/enc"

// This file holds the ordering rule. It depends on positions alone, not on how a table stores them.

// longestWait is by how many milliseconds the time of a change can exceed that of a later one in the same log. Binlogs
// and Oracle report when a statement started, which may be long before it got its locks, and a snapshot has the time of
// the connector's clock.
const longestWait = 60 * 60 * 1000

// Precedes reports whether p is certainly before q. They may come from different keys and partitions. logStart is the
// time at which the current log has started, as Progress.LogStart returns it, or 0.
func Precedes(p, q Position, logStart int64) bool {
	if !p.SameLog(q) {
		return false
	}
	if !p.HasCommit() || !q.HasCommit() {
		return precedesWithoutCommit(p, q)
	}
	switch pIsOld, qIsOld := p.Time < logStart, q.Time < logStart; {
	case pIsOld != qIsOld:
		return pIsOld
	case compare(p, q) >= 0:
		return false
	case pIsOld: // the log may have started earlier than it was noticed
		return p.Time <= q.Time
	}
	return p.Time-q.Time <= longestWait
}

// Overtaken is like Precedes, but needs commit positions. Only those tell a late event from a repeated one.
func Overtaken(p, q Position, logStart int64) bool {
	return p.HasCommit() && q.HasCommit() && !p.Same(q) && Precedes(p, q, logStart)
}

// precedesWithoutCommit orders by the basic fields. Sequence numbers restart when a database is restored and clocks can
// step back, so two positions have no order if those two disagree.
func precedesWithoutCommit(p, q Position) bool {
	if p.LSN != 0 && q.LSN != 0 {
		return p.LSN < q.LSN && p.Time <= q.Time
	}
	if p.File != 0 && q.File != 0 {
		return (p.File < q.File || p.File == q.File && p.Offset < q.Offset) && p.Time <= q.Time
	}
	return p.Time != 0 && p.Time < q.Time
}

// Change is an operation at a position.
type Change struct {
	Op Op
	At Position
}

// Superseded reports whether the change c must be ignored because last, the latest change that has been applied to its
// key, comes after it. In doubt it returns false: a change that is applied twice is followed by the later ones again,
// whereas one that is ignored by mistake is lost. logStart is as for Precedes.
func Superseded(c, last Change, arrival Arrival, logStart int64) bool {
	p := c.At
	q := last.At
	snapshot := c.Op == OpSnapshot || last.Op == OpSnapshot
	switch {
	case !p.SameLog(q): // only the clocks of two servers can be compared
		return !snapshot && p.Time != 0 && p.Time < q.Time
	case p.HasCommit() && q.HasCommit():
		// A change that is ahead in its own partition starts no new log, even if last has an earlier time.
		overtaken := p.Time <= q.Time || arrival == Ahead && Precedes(p, q, logStart)
		return compare(p, q) < 0 && (arrival == Behind || !snapshot && overtaken)
	case snapshot: // a transaction that was open during a snapshot follows it with lower LSNs
		return false
	case p.LSN == 0 || q.LSN == 0:
		return p.HasCommit() && p.File != 0 && q.File != 0 && precedesWithoutCommit(p, q)
	case !p.HasCommit():
		return precedesWithoutCommit(p, q)
	case p.Commit[0] <= q.LSN: // the first commit after p.Commit is that of c, so last did not commit before it
		return precedesWithoutCommit(p, q) || p.Time < q.Time
	}
	// PostgreSQL logs an insert before it waits for the transaction that deletes the key.
	waited := c.Op == OpInsert && last.Op == OpDelete && p.Time >= q.Time && (p.Tx == 0 || p.Tx != q.Tx)
	return !waited && precedesWithoutCommit(p, q)
}

// Arrival says how an event relates to the earlier ones of its table in its partition.
type Arrival uint8

// The kinds of arrival.
const (
	Ahead  Arrival = iota // its position does not go back, or is unknown
	Behind                // a restarted connector repeats it
	NewLog                // its position goes back while its time advances, as after a restore or a binlog reset
	Reread                // like NewLog for a snapshot, which read the row after all the partition's events
)

// Progress is how far the events of one table in one partition have come. The zero value is for no events.
type Progress struct {
	last     Position // the highest position; a snapshot's position counts only until the first change
	changed  int64    // the highest Time of a change
	snapshot int64    // the highest Time of a snapshot, which comes from another clock
}

// LastChange returns the highest position of an event that is not part of a snapshot. ok is false if there is none.
func (g Progress) LastChange() (_ Position, ok bool) {
	return g.last, g.last.HasCommit() && !g.last.Snapshot
}

// Advance returns the progress after an event at p, and how the event has arrived.
func (g Progress) Advance(p Position) (Progress, Arrival) {
	if !p.HasCommit() {
		return g, Ahead
	}
	back := g.last.HasCommit() && compare(p, g.last) < 0
	switch {
	case p.Snapshot && back && p.Time > max(g.changed, g.snapshot):
		return g, Reread
	case p.Snapshot && back:
		return g, Behind
	case p.Snapshot:
		g.snapshot = max(g.snapshot, p.Time)
		if !g.last.HasCommit() || g.last.Snapshot {
			g.last = p
		}
		return g, Ahead
	case back && p.Time > g.changed && (!g.last.Snapshot || p.Time > g.snapshot):
		return Progress{last: p, changed: p.Time}, NewLog
	case back && !g.last.Snapshot:
		return g, Behind
	}
	g.last, g.changed = p, max(g.changed, p.Time)
	return g, Ahead
}

// LogStart returns the time at which the current log has started, after an event at p has arrived as a NewLog. g is the
// progress before that event, and known is the previous result or 0. Every partition reports the same new log once.
func (g Progress) LogStart(p Position, known int64) int64 {
	if max(g.changed, g.snapshot) < known {
		return min(known, p.Time)
	}
	return p.Time
}

// Append appends the stored form of g.
func (g Progress) Append(dst []byte) []byte {
	return enc.AppendVarint(enc.AppendVarint(g.last.Append(dst), g.changed), g.snapshot)
}

// ReadProgress reads what Append has written.
func ReadProgress(r *enc.Reader) Progress { return Progress{ReadPosition(r), r.Varint(), r.Varint()} }
