package cdc

import (
	"maps"
	"slices"

	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/internal/format/debezium"
)

// horizon is what all keys of a table must know about the database's log. It is immutable.
type horizon struct {
	logStart  int64                        // see debezium.Precedes
	truncated map[string]debezium.Position // of the latest truncate, by table
}

func (h *horizon) precedes(p, q debezium.Position) bool { return debezium.Precedes(p, q, h.logStart) }

// isTruncated reports whether a truncate that has been applied comes after a change.
func (h *horizon) isTruncated(table string, p debezium.Position) bool {
	return len(h.truncated) > 0 && (h.precedes(p, h.truncated[table]) || h.precedes(p, h.truncated[""]))
}

func (h *horizon) append(b []byte) []byte {
	b = enc.AppendUvarint(enc.AppendVarint(b, h.logStart), uint64(len(h.truncated)))
	for _, table := range slices.Sorted(maps.Keys(h.truncated)) {
		b = h.truncated[table].Append(enc.AppendString(b, table))
	}
	return b
}

func readHorizon(r *enc.Reader) horizon {
	return horizon{logStart: r.Varint(), truncated: readTruncates(r)}
}

func readTruncates(r *enc.Reader) (truncated map[string]debezium.Position) {
	for range r.Count(1) {
		if truncated == nil {
			truncated = map[string]debezium.Position{}
		}
		table := r.String()
		truncated[table] = debezium.ReadPosition(r)
	}
	return truncated
}

// notice is a truncate or the start of a new log. It comes before the event that has the same turn.
type notice struct {
	turn     turn
	truncate bool
	table    string            // of a truncate
	at       debezium.Position // of a truncate; of a new log, only Time is set
	after    horizon           // set by timeline.add
}

func (n *notice) append(b []byte) []byte {
	return n.at.Append(enc.AppendString(enc.AppendBool(n.turn.append(append(b, kindNotice)), n.truncate), n.table))
}

func readNotice(delta []byte) (notice, error) {
	r := enc.NewReader(delta[1:])
	n := notice{turn: readTurn(r), truncate: r.Bool(), table: r.String(), at: debezium.ReadPosition(r)}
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

// add adds the batch's next notice, and reports whether it is a truncate.
func (t *timeline) add(delta []byte) (truncate bool, _ error) {
	n, err := readNotice(delta)
	n.after = *t.end()
	switch h := &n.after; {
	case !n.truncate:
		h.logStart = n.at.Time
	case !h.precedes(n.at, h.truncated[n.table]):
		truncated := map[string]debezium.Position{}
		maps.Copy(truncated, h.truncated)
		truncated[n.table], h.truncated = n.at, truncated
	}
	t.notices = append(t.notices, n)
	return n.truncate, err
}

// apply deletes the row of a key if the notice is a truncate that covers it.
func (n *notice) apply(x *entry) {
	if !n.truncate || !x.live || n.table != "" && n.table != x.table {
		return
	}
	written := x.position
	if len(x.versions) > 0 {
		written = x.versions[len(x.versions)-1].position
	}
	if !n.after.precedes(n.at, written) {
		x.change(keyState{waiting: x.waiting}, step{time: Nanos(n.at.Time)})
	}
}
