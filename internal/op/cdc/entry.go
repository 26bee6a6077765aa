package cdc

import (
	"time"

	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/internal/base/mem"
	"github.com/tridentd/tridentd/internal/format/debezium"
	"github.com/tridentd/tridentd/internal/op/opstate"
)

// memory is how long deleted keys, overlaps and halves of key changes are remembered. The first two go by the clock of
// the table's TTL, if it has one. Otherwise the clock is batch time.
const memory = 24 * time.Hour

// expiryAt returns when something that is remembered now expires. It rounds up to a whole hour, so that timers start
// fewer batches without data.
func expiryAt(now int64) int64 {
	return opstate.Plus(now-now%int64(time.Hour), int64(memory+time.Hour))
}

// keyState is what a table knows about a row key, other than its row.
type keyState struct {
	position debezium.Position // the position of the last event that was applied
	table    string            // the table of that event, if the row is live
	expires  int64             // when a deleted key, or the versions of a live one, are forgotten; 0 if there are none
	until    int64             // when the row expires; 0 if it does not
	live     bool              // the table has a row
	snapshot bool              // the last event came from a snapshot
	overlaps bool              // the transaction of that event has an overlap for the key
	proven   bool              // see overlap; the key remembers it after the versions have expired
	replay   bool              // the last event was a delete that has not removed the key, so a tombstone after it does not either
	hidden   bool              // see Event.Hidden; for a deleted key: a user has deleted it, not the database
	versions []version         // the rows of the overlap
	waiting  []byte            // events, each with its length
}

// The bits of a stored keyState's first byte.
const (
	flagLive = 1 << iota
	flagSnapshot
	flagOverlaps
	flagProven
	flagReplay
	flagExpires
	flagUntil
	flagHidden
)

func flag(bit byte, set bool) byte {
	if set {
		return bit
	}
	return 0
}

// deleted reports whether the key is remembered as a deleted one.
func (k *keyState) deleted() bool { return !k.live && k.expires != 0 }

// isEmpty reports whether there is nothing to store.
func (k *keyState) isEmpty() bool { return !k.live && k.expires == 0 && len(k.waiting) == 0 }

// isCommon reports whether many rows are likely to have this very state.
func (k *keyState) isCommon() bool {
	return k.live && k.until == 0 && !k.overlaps && len(k.waiting) == 0 && (k.snapshot || k.position.IsUnknown())
}

// last returns the last change that was applied. It does not tell inserts from updates.
func (k *keyState) last() debezium.Change {
	switch {
	case k.snapshot:
		return debezium.Change{Op: debezium.OpSnapshot, At: k.position}
	case k.live:
		return debezium.Change{Op: debezium.OpUpdate, At: k.position}
	}
	return debezium.Change{Op: debezium.OpDelete, At: k.position}
}

func (k *keyState) append(b []byte) []byte {
	b = append(b, flag(flagLive, k.live)|flag(flagSnapshot, k.snapshot)|flag(flagOverlaps, k.overlaps)|
		flag(flagProven, k.proven)|flag(flagReplay, k.replay)|flag(flagExpires, k.expires != 0)|flag(flagUntil, k.until != 0)|
		flag(flagHidden, k.hidden))
	if k.expires != 0 {
		b = enc.AppendVarint(b, k.expires)
	}
	if k.until != 0 {
		b = enc.AppendVarint(b, k.until)
	}
	b = enc.AppendString(k.position.Append(b), k.table)
	if k.overlaps {
		b = enc.AppendList(b, k.versions, func(b []byte, v version) []byte {
			return enc.AppendBool(enc.AppendBytes(v.position.Append(b), v.row), v.hidden)
		})
	}
	return append(b, k.waiting...)
}

// read sets k to a stored state, and refers to its bytes.
func (k *keyState) read(b []byte) error {
	r := enc.NewReader(b)
	flags := r.Byte()
	*k = keyState{
		live: flags&flagLive != 0, snapshot: flags&flagSnapshot != 0, overlaps: flags&flagOverlaps != 0,
		proven: flags&flagProven != 0, replay: flags&flagReplay != 0, hidden: flags&flagHidden != 0,
	}
	if flags&flagExpires != 0 {
		k.expires = r.Varint()
	}
	if flags&flagUntil != 0 {
		k.until = r.Varint()
	}
	k.position, k.table = debezium.ReadPosition(r), mem.Text(r.Bytes())
	if k.overlaps {
		for range r.Count(1) {
			k.versions = append(k.versions, version{debezium.ReadPosition(r), r.Bytes(), r.Bool()})
		}
	}
	k.waiting = r.Rest()
	return r.Err()
}

// entry is a row key while a batch works on it.
type entry struct {
	keyState
	row   []byte // nil if there is none
	steps []step // what the batch has done to the row
}

// step sets or deletes a row.
type step struct {
	row    []byte // nil for a deletion
	time   int64
	hidden bool
}

// change gives the key a new state and a new row.
func (x *entry) change(k keyState, s step) {
	x.keyState = k
	x.row = s.row
	x.steps = append(x.steps, s)
}

// load sets x to a key as it is stored. own is the key's state and common that of its shard; each is nil if absent.
func (x *entry) load(own, common, row []byte) error {
	*x = entry{row: row, steps: x.steps[:0]}
	switch {
	case own != nil:
		return x.read(own)
	case row != nil && common != nil:
		return x.read(common)
	}
	x.live = row != nil
	return nil
}

// expire forgets what is due.
func (x *entry) expire(now int64) {
	switch {
	case x.expires == 0 || x.expires > now:
	case x.live:
		x.versions, x.expires = nil, 0
	default:
		x.keyState = keyState{waiting: x.waiting}
	}
}

// append appends the entry for another exchange.
func (x *entry) append(b []byte) []byte {
	b = enc.AppendList(b, x.steps, func(b []byte, s step) []byte {
		return enc.AppendBool(enc.AppendVarint(enc.AppendNullable(b, s.row), s.time), s.hidden)
	})
	return enc.AppendBytes(enc.AppendNullable(b, x.row), x.keyState.append(nil))
}

func (x *entry) readFrom(r *enc.Reader) error {
	x.steps = enc.ReadList(r, func(r *enc.Reader) step { return step{r.Nullable(), r.Varint(), r.Bool()} })
	x.row = r.Nullable()
	return x.read(r.Bytes())
}

func nonNil(b []byte) []byte {
	if b == nil {
		return []byte{}
	}
	return b
}
