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
	opScan                // rows of the cursor's state and shard, in key order
	opLastKey             // the last key of the cursor's state, as a row
	opSize                // the size of the cursor's state
	opHold                // nothing, but the snapshot is kept for longer
	opDump                // rows of all states
	opSeed                // the master's rows whose home is a slot
	opDiskBytes           // the disk space of the cursor's state, as a size
)

// request is a read of one slot, or of the master by a slot.
type request struct {
	op op
	at pebblestate.Point
	cursor
	to    []byte // of opScan
	limit int    // of opScan, in rows
	slot  int    // of opSeed
}

func (q *request) encode() []byte {
	b := []byte{version, byte(q.op)}
	for _, v := range [...]uint64{q.at.Generation, uint64(q.at.Txid), uint64(q.limit), uint64(q.slot)} {
		b = enc.AppendUvarint(b, v)
	}
	return enc.AppendNullable(q.append(b), q.to)
}

func decodeRequest(b []byte) (q request, err error) {
	err = decode(b, func(r *enc.Reader) error {
		q.op, q.at = op(r.Byte()), pebblestate.Point{Generation: r.Uvarint(), Txid: batch.Txid(r.Uvarint())}
		q.limit, q.slot, q.cursor, q.to = int(r.Uvarint()), int(r.Uvarint()), readCursor(r), r.Nullable()
		return nil
	})
	if err != nil {
		return q, internalError("a request for rows: %w", err)
	}
	return q, nil
}
