package share

import (
	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/pebblestate"
)

// op is the kind of a request.
type op uint8

const (
	opGet       op = iota // the row at the cursor
	opScan                // the rows of the cursor's state and shard in some ranges
	opLastKey             // the last key of the cursor's state, as a row
	opSize                // the size of the cursor's state
	opHold                // nothing, but the snapshot is kept for longer
	opDump                // rows of all states
	opSeed                // the master's rows whose home is a slot
	opDiskBytes           // the disk space of the cursor's state, as a size
	opPing                // nothing, at any txid
)

// request is a read of one slot, or of the master by a slot.
type request struct {
	op op
	at pebblestate.Point
	cursor
	access pebblestate.Access  // used only by opScan
	ranges []pebblestate.Range // the ranges of an opScan, disjoint and in the order of the access
	limit  int                 // the most rows that an opScan returns
	slot   int                 // the slot whose rows an opSeed requests
}

func (q *request) encode() []byte {
	b := []byte{version, byte(q.op)}
	for _, v := range [...]uint64{q.at.Generation, uint64(q.at.Txid), uint64(q.limit), uint64(q.slot)} {
		b = enc.AppendUvarint(b, v)
	}
	b = append(q.append(b), byte(q.access))
	b = enc.AppendUvarint(b, uint64(len(q.ranges)))
	for _, keys := range q.ranges {
		b = enc.AppendNullable(enc.AppendNullable(b, keys.From), keys.To)
	}
	return b
}

// Ping returns a request that Share.Serve answers without waiting or reading.
func Ping() []byte { return (&request{op: opPing}).encode() }

func decodeRequest(b []byte) (q request, err error) {
	err = decode(b, func(r *enc.Reader) error {
		q.op, q.at = op(r.Byte()), pebblestate.Point{Generation: r.Uvarint(), Txid: batch.Txid(r.Uvarint())}
		q.limit = int(r.Uvarint())
		q.slot = int(r.Uvarint())
		q.cursor = readCursor(r)
		q.access = pebblestate.Access(r.Byte())
		for range r.Count(2) {
			q.ranges = append(q.ranges, pebblestate.Range{From: r.Nullable(), To: r.Nullable()})
		}
		return nil
	})
	if err != nil {
		return q, internalError("a request for rows: %w", err)
	}
	return q, nil
}
