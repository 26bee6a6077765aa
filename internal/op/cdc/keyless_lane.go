package cdc

import (
	"cmp"
	"slices"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/internal/format/debezium"
)

// keylessLane is the progress of the events of one database table without a key. They must arrive in the order in which
// the connector has sent them. A change that goes back is then one that the lane has had already.
type keylessLane struct {
	from batch.Partition

	snapshot    debezium.Position // the position of the latest snapshot
	hasSnapshot bool
	reading     bool // that snapshot has not ended

	progress debezium.Progress // the progress of the changes since that snapshot
	highest  group
}

// group is the changes at one position, such as the rows of a COPY.
type group struct {
	at      debezium.Position
	taken   int64
	digests []uint64 // the digests of the first maxDigests changes
	step    int64    // the result of stepOf for the last change
	run     uint64   // the result of runOf for the last change
	// repeating is true if the connector has gone back to an earlier position. passed counts the group's changes that
	// it has sent again since then.
	repeating bool
	passed    int64
}

// maxDigests exceeds the number of rows in one record of PostgreSQL's log, which covers one page.
const maxDigests = 2048

// verdict says what to do with an event. The zero value applies it.
type verdict struct {
	repeated    bool // it is ignored
	replaces    bool // it begins a snapshot, before which the table is emptied
	mayLoseRows bool // that snapshot is a new one, which may have a filter
	newLog      bool // see debezium.NewLog
	doubt       *problem
	refusal     *problem
}

// take decides about an event, and advances the lane.
func (l *keylessLane) take(e *Event, d *details) (v verdict) {
	from := e.Origin.Partition
	switch {
	case from == l.from:
	case from.Source == l.from.Source && from.Topic == l.from.Topic:
		return verdict{refusal: secondPartition}
	case !l.mayContinueWith(e, d):
		return verdict{refusal: earlierFile}
	}
	if e.Op == debezium.OpSnapshot {
		v = l.takeRead(e.Position, d.mark)
	} else {
		v = l.takeChange(e, d)
	}
	if v.refusal == nil {
		l.from = from
	}
	return v
}

// mayContinueWith reports whether an event from another file or topic follows all that the lane has had.
func (l *keylessLane) mayContinueWith(e *Event, d *details) bool {
	p, g := e.Position, &l.highest
	switch {
	case e.Op == debezium.OpSnapshot:
		return l.isReading(p, d.mark) || p.Time > max(l.snapshot.Time, g.at.Time)
	case g.taken == 0:
		return p.Time >= l.snapshot.Time
	}
	return !p.IsInLog() || p.Time >= g.at.Time && (p.Same(g.at) || !debezium.Precedes(p, g.at, 0))
}

// isReading reports whether a row belongs to the snapshot in progress. One that starts again may have the same LSN.
func (l *keylessLane) isReading(p debezium.Position, mark debezium.Mark) bool {
	return l.reading && mark != debezium.FirstRow && p.SameSnapshot(l.snapshot)
}

// takeRead takes a row of a snapshot. The first one makes all earlier events irrelevant.
func (l *keylessLane) takeRead(p debezium.Position, mark debezium.Mark) (v verdict) {
	if !l.isReading(p, mark) {
		if mark == debezium.InnerRow && l.hasSnapshot && p.SameSnapshot(l.snapshot) {
			return verdict{refusal: partOfSnapshot}
		}
		if l.hasSnapshot || l.highest.taken > 0 {
			isRestart := l.reading || l.hasSnapshot && p.SameSnapshot(l.snapshot)
			v = verdict{replaces: true, mayLoseRows: !isRestart}
		}
		*l = keylessLane{snapshot: p, hasSnapshot: true}
	}
	l.reading = mark != debezium.LastRow
	return v
}

// takeChange takes an event that is not part of a snapshot.
func (l *keylessLane) takeChange(e *Event, d *details) (v verdict) {
	p, g := e.Position, &l.highest
	l.reading = false
	progress, arrival := l.progress.Advance(p)
	switch {
	case !p.IsInLog():
		g.taken = max(g.taken, 1)
		return verdict{doubt: noPosition}
	case arrival == debezium.NewLog:
		*l, v.newLog = keylessLane{progress: progress}, true
		g.begin(e, d)
	case p.Same(g.at):
		l.progress, v = progress, g.take(e, d)
	case lacksSequence(p) && cmp.Or(cmp.Compare(p.Time, g.at.Time), cmp.Compare(p.LSN, g.at.LSN)) < 0:
		g.repeating, g.passed = true, 0 // if it is skipped and the group comes again, that is certain
		return verdict{refusal: noSequence}
	case arrival == debezium.Behind || g.follows(p):
		g.repeating, g.passed = true, 0
		return verdict{repeated: true}
	default:
		l.progress = progress
		g.begin(e, d)
	}
	if v.repeated || v.refusal != nil {
		return v
	}
	seen, doubt := l.snapshotHasSeen(p)
	v.repeated, v.doubt = seen, cmp.Or(doubt, v.doubt)
	return v
}

// lacksSequence reports whether a change of PostgreSQL has no source.sequence. Without it, Tx is not read.
func lacksSequence(p debezium.Position) bool { return p.LSN != 0 && !p.HasCommit() && p.Tx == 0 }

// snapshotHasSeen reports whether the latest snapshot includes a change that arrives after it. A connector that pauses
// for a snapshot sends such changes when it resumes.
func (l *keylessLane) snapshotHasSeen(p debezium.Position) (seen bool, doubt *problem) {
	s := l.snapshot
	switch {
	case s.LSN != 0:
		// The first transaction of a new slot has no commit position. Any other with lower LSNs may have been open during
		// the snapshot, and only the times tell, which come from two clocks.
		if first := !p.HasCommit() && p.Tx != 0; first || max(p.LSN, p.Commit[0]) >= s.LSN {
			return false, nil
		}
	case !s.HasCommit() || !p.HasCommit() || !debezium.Precedes(p, s, 0):
		return false, nil
	case p.File != 0 && p.Time <= s.Time:
		return true, nil
	}
	return p.Time < s.Time, nearSnapshot
}

// begin starts the group of a new position with its first change.
func (g *group) begin(e *Event, d *details) {
	*g = group{at: e.Position, digests: g.digests[:0]}
	g.add(e, d)
}

func (g *group) add(e *Event, d *details) {
	if len(g.digests) < maxDigests {
		g.digests = append(g.digests, d.digest())
	}
	g.taken = g.taken + 1
	g.step = stepOf(e, d)
	g.run = d.run
	g.repeating = false
}

// stepOf orders the changes at one position of a binlog, or returns 0. The update of a row can be sent as a delete and
// an insert.
func stepOf(e *Event, d *details) int64 {
	if d.number == 0 || e.Op == debezium.OpDelete {
		return 2 * d.number
	}
	return 2*d.number + 1
}

// take takes a further change at the group's position.
func (g *group) take(e *Event, d *details) (v verdict) {
	index := int64(slices.Index(g.digests, d.digest()))
	mayBeKnown := index >= 0 || g.taken > int64(len(g.digests))
	switch step := stepOf(e, d); {
	case step > g.step:
	case step != 0 && mayBeKnown:
		return verdict{repeated: true}
	case step != 0:
		return verdict{refusal: otherRows}
	case index >= 0 && e.Position.Unique() && e.Op != debezium.OpInsert: // only inserts share a record of such a log
		return verdict{repeated: true}
	case !mayBeKnown:
	default:
		v = g.takeAlike(d, index)
	}
	if !v.repeated {
		g.add(e, d)
	}
	return v
}

// takeAlike decides whether a change is repeated, if nothing numbers it and an equal one may have been taken. index is
// that of the first such digest, or -1.
//
// A connector that goes back to an earlier position repeats the whole group. But it can also resume within the group,
// and its events are then like those of further equal rows. A new run makes the repetition more likely.
func (g *group) takeAlike(d *details, index int64) verdict {
	restarted := d.run != 0 && g.run != 0 && d.run != g.run
	switch {
	case g.repeating && g.passed < g.taken && (!restarted || g.passed == 0):
		g.passed, g.run = g.passed+1, d.run
		return verdict{repeated: true}
	case restarted && index >= 0:
		g.repeating = true
		g.passed = index + 1
		g.run = d.run
		return verdict{repeated: true, doubt: takenAsRepeated}
	}
	return verdict{doubt: takenAsEqual}
}

// follows reports whether the group comes after a position, if commit positions do not decide that. Transactions that
// commit in the same millisecond can have their changes in any order.
func (g *group) follows(p debezium.Position) bool {
	q := g.at
	// The first transaction that PostgreSQL's connector sends has no commit position, and may have the higher LSNs.
	if p.LSN != 0 && !p.HasCommit() && p.LSN < q.Commit[0] && p.Time < q.Time {
		return true
	}
	ordered := g.repeating || p.Time != q.Time || p.Time == 0 || p.Tx != 0 && p.Tx == q.Tx
	return q.IsInLog() && (!p.HasCommit() || !q.HasCommit()) && ordered && debezium.Precedes(p, q, 0)
}

func (l *keylessLane) append(b []byte) []byte {
	g := &l.highest
	b = enc.AppendBool(enc.AppendBool(l.snapshot.Append(appendPartition(b, l.from)), l.hasSnapshot), l.reading)
	b = enc.AppendList(enc.AppendVarint(g.at.Append(l.progress.Append(b)), g.taken), g.digests, enc.AppendUvarint)
	return enc.AppendVarint(enc.AppendBool(enc.AppendUvarint(enc.AppendVarint(b, g.step), g.run), g.repeating), g.passed)
}

func readKeylessLane(r *enc.Reader) *keylessLane {
	return &keylessLane{
		from: readPartition(r), snapshot: debezium.ReadPosition(r), hasSnapshot: r.Bool(), reading: r.Bool(),
		progress: debezium.ReadProgress(r),
		highest: group{
			at: debezium.ReadPosition(r), taken: r.Varint(), digests: enc.ReadList(r, (*enc.Reader).Uvarint),
			step: r.Varint(), run: r.Uvarint(), repeating: r.Bool(), passed: r.Varint(),
		},
	}
}
