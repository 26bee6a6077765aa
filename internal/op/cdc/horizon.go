package cdc

import (
	"cmp"
	"slices"

	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/internal/format/debezium"
	"github.com/tridentd/tridentd/internal/plan"
)

// horizon is what all keys of a table must know about the database's log. It is immutable.
type horizon struct {
	logStarts logStarts
	truncated tablePositions // the positions of the latest truncates
	snapshots tablePositions // the positions of the latest new snapshots that have ended
}

func (h *horizon) precedes(p, q debezium.Position) bool {
	return debezium.Precedes(p, q, h.logStarts.of(cmp.Or(p.Log, q.Log)))
}

// isTruncated reports whether a truncate that has been applied comes after a change.
func (h *horizon) isTruncated(table string, p debezium.Position) bool {
	return len(h.truncated) > 0 && h.hasTruncate(table, func(at debezium.Position) bool { return h.precedes(p, at) })
}

// hasTruncate reports whether one of the latest truncates of a table, or of all tables, has a matching position.
func (h *horizon) hasTruncate(table string, matches func(debezium.Position) bool) bool {
	return slices.ContainsFunc(h.truncated[table], matches) || slices.ContainsFunc(h.truncated[""], matches)
}

// withSnapshots is the tag of horizon.snapshots, which come first if there are any. See also startOfOneServer.
const withSnapshots = startOfOneServer + 1

func (h *horizon) append(b []byte) []byte {
	if len(h.snapshots) > 0 {
		b = h.snapshots.append(enc.AppendVarint(b, withSnapshots))
	}
	return h.truncated.append(h.logStarts.append(b))
}

func readHorizon(r *enc.Reader) (h horizon) {
	ahead := *r
	if ahead.Varint() == withSnapshots {
		*r = ahead
		h.snapshots = readTablePositions(r)
	}
	h.logStarts = readLogStarts(r)
	h.truncated = readTablePositions(r)
	return h
}

// notice is a truncate, the end of a new snapshot or the start of a new log. It comes before the event that has the same
// turn.
type notice struct {
	turn     turn
	truncate bool
	snapshot *snapshotEnd      // nil for the other kinds
	table    string            // the table of a truncate or a snapshot
	at       debezium.Position // the position of either; for a new log, only Time and Log are set
	after    horizon           // set by timeline.add
}

func (n *notice) append(b []byte) []byte {
	b = n.at.Append(enc.AppendString(enc.AppendBool(n.turn.append(append(b, kindNotice)), n.truncate), n.table))
	if end := n.snapshot; end != nil {
		b = enc.AppendVarint(appendPartition(b, end.origin.Partition), end.origin.Offset)
		b = enc.AppendBool(b, end.whole)
	}
	return b
}

func readNotice(delta []byte) (notice, error) {
	r := enc.NewReader(delta[1:])
	n := notice{turn: readTurn(r), truncate: r.Bool(), table: r.String(), at: debezium.ReadPosition(r)}
	if len(r.Rest()) > 0 {
		n.snapshot = &snapshotEnd{plan.Origin{Partition: readPartition(r), Offset: r.Varint()}, r.Bool()}
	}
	return n, r.Done()
}

// timeline is how the horizon moves during a batch.
type timeline struct {
	start   horizon
	notices []notice
}

// end returns the horizon that the batch leaves.
func (t *timeline) end() *horizon {
	if len(t.notices) == 0 {
		return &t.start
	}
	return &t.notices[len(t.notices)-1].after
}

// add adds the batch's next notice, and reports whether it concerns the stored rows.
func (t *timeline) add(delta []byte) (sweeps bool, _ error) {
	n, err := readNotice(delta)
	n.after = *t.end()
	h := &n.after
	switch latest, _ := h.truncated.of(n.table, n.at.Log); {
	case n.snapshot != nil:
		if known, _ := h.snapshots.of(n.table, n.at.Log); known.Time <= n.at.Time {
			h.snapshots = h.snapshots.with(n.table, n.at)
		}
	case !n.truncate:
		h.logStarts = h.logStarts.with(n.at.Log, n.at.Time)
	case !h.precedes(n.at, latest):
		h.truncated = h.truncated.with(n.table, n.at)
	}
	t.notices = append(t.notices, n)
	return n.truncate || n.snapshot != nil, err
}

// heed deletes the row of a key if the notice is a truncate that covers it.
func (o *rules) heed(x *entry, n *notice) {
	if !n.truncate || !x.live || n.table != "" && n.table != x.table || !n.at.SameLog(x.position) {
		return
	}
	written := x.position
	if len(x.versions) > 0 {
		written = x.versions[len(x.versions)-1].position
	}
	if !n.after.precedes(n.at, written) {
		o.warnOfUnknownServer(x, n)
		x.change(keyState{waiting: x.waiting}, step{time: Nanos(n.at.Time)})
	}
}
