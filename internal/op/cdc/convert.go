package cdc

import (
	"bytes"
	"cmp"
	"fmt"
	"iter"

	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/internal/format/debezium"
	"github.com/tridentd/tridentd/internal/op/opstate"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/state"
)

// Release 7c4376b5 kept everything but a table's rows in one tree. These are the first bytes of its keys, in their order.
// The values of the first three start with the time at which they expire.
const (
	oldKey    = 'k' // by row key: position, table, three flags, and the events that wait
	oldMoved  = 'm' // by LSN: the nullable row that the delete of a key change has removed
	oldWaiter = 'w' // by LSN: the row key that waits for this row
	oldExpiry = 'x' // by time and the key of another entry: nothing
)

// Convert computes the [States] of a table from what release 7c4376b5 has stored. old is the only value of that
// release's state of the table's history, and entries yields the tree with the given root, in key order.
//
// Convert calls put once for each row, in no particular order, with the time of the row's timer or plan.NoWake. put may
// keep its arguments.
func Convert(
	table state.Schema, shards int, old []byte, entries func(root []byte) iter.Seq2[[]byte, []byte],
	put func(stateName string, key, value []byte, wake int64) error,
) error {
	r := enc.NewReader(old)
	r.Varint() // the timer
	c := converter{States: Schemas(table), put: put, frees: map[string][]int64{}, wake: plan.NoWake}
	c.mover.truncated = readTablePositions(r)
	r.Uvarint()
	if r.Err() != nil { // the highest node number
		return r.Err()
	}
	for key, val := range entries(r.Rest()) {
		if err := c.entry(key, val); err != nil {
			return fmt.Errorf("entry %x: %w", key, err)
		}
	}
	if len(c.mover.truncated) > 0 {
		for _, key := range headerKeys(len(table.Key), shards) {
			if err := put(c.Positions.Name, key, (&header{horizon: c.mover.horizon}).append(nil), plan.NoWake); err != nil {
				return err
			}
		}
	}
	if err := c.enqueue(); err != nil {
		return err
	}
	return cmp.Or(
		put(c.Moves.Name, onlyKey, c.mover.append(nil), plan.NoWake),
		put(c.Log.Name, onlyKey, (&logValue{wake: c.wake}).append(nil), c.wake))
}

type converter struct {
	States
	put func(stateName string, key, value []byte, wake int64) error

	frees map[string][]int64 // by row key: see half
	mover moverValue
	next  expiring // the element of the queue that is being filled
	wake  int64
}

func (c *converter) entry(key, val []byte) error {
	k, r := enc.NewReader(key), enc.NewReader(val)
	switch kind := k.Byte(); kind {
	case oldKey:
		return c.keyState(k.Rest(), r)
	case oldMoved, oldWaiter:
		id, h := nodeID{nodeMoved, int64(k.Uint64())}, half{expires: r.Varint()}
		if kind == oldMoved {
			h.content = r.Nullable()
		} else {
			id.kind = nodeWaiter
			h.content = r.Rest()
			h.frees = c.frees[string(r.Rest())]
		}
		if err := cmp.Or(k.Done(), r.Err()); err != nil {
			return err
		}
		return c.put(c.Moves.Name, id.key(), h.append(nil), plan.NoWake)
	case oldExpiry:
		at := opstate.ReadTime(k)
		if k.Byte() == oldKey { // it has a timer now
			return k.Err()
		}
		if at != c.next.at || len(c.next.lsns) == maxExpiring {
			if err := c.enqueue(); err != nil {
				return err
			}
		}
		c.next.at = at
		c.next.lsns = append(c.next.lsns, int64(k.Uint64()))
		return k.Done()
	default:
		return fmt.Errorf("the kind %q is unknown", kind)
	}
}

func (c *converter) keyState(key []byte, r *enc.Reader) error {
	k := keyState{
		expires: r.Varint(), position: debezium.ReadPosition(r), table: r.String(),
		live: r.Bool(), snapshot: r.Bool(), replay: r.Bool(), waiting: r.Rest(),
	}
	waiting, err := readWaiting(k.waiting)
	if err = cmp.Or(r.Err(), err); err != nil {
		return err
	}
	if lsns := freedBy(waiting); len(lsns) > 0 {
		c.frees[string(key)] = lsns
	}
	val := k.append(nil)
	return c.put(c.Positions.Name, bytes.Clone(key), val, new(table).Wake(val))
}

// enqueue completes an element of the expiry queue.
func (c *converter) enqueue() error {
	if len(c.next.lsns) == 0 {
		return nil
	}
	if c.mover.tail == 0 {
		c.wake = c.next.at
	}
	key := nodeID{nodeExpiring, c.mover.tail}.key()
	val := c.next.append(nil)
	c.mover.tail, c.next.lsns = c.mover.tail+1, c.next.lsns[:0]
	return c.put(c.Moves.Name, key, val, plan.NoWake)
}
