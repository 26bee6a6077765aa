package query

import (
	"bytes"
	"context"
	"slices"

	"github.com/tridentd/tridentd/internal/base/index"
	"github.com/tridentd/tridentd/pebblestate"
)

// slotCursor is an index.Cursor over rows that the slots of a cluster hold. Each read is a request to every slot, so it
// reads ahead, also into the next shards.
type slotCursor struct {
	ctx  context.Context
	snap *pebblestate.Snapshot
	name string

	// rows caches consecutive rows, starting at the key from. complete means that no rows follow them.
	from     []byte
	rows     []pebblestate.Row
	complete bool
}

// How far a slotCursor reads ahead.
const (
	aheadRows  = 512
	behindRows = 64 // the number of rows that a backward read fetches
	aheadBytes = 1 << 20
)

// Seek implements index.Cursor.
func (c *slotCursor) Seek(shard int, from []byte) (key, value []byte, err error) {
	i := countBefore(c.rows, from)
	if c.from == nil || bytes.Compare(from, c.from) < 0 || i == len(c.rows) && !c.complete {
		i, err = 0, c.load(from)
		if err != nil {
			return nil, nil, err
		}
	}
	if i == len(c.rows) || !bytes.HasPrefix(c.rows[i].Key, shardStart(shard)) {
		return nil, nil, nil
	}
	return c.rows[i].Key, nonNil(c.rows[i].Value), nil
}

func (c *slotCursor) load(from []byte) error {
	c.from = nil
	c.rows = nil
	c.complete = true
	size := 0
	for row, err := range c.snap.Scan(c.ctx, c.name, from, nil) {
		if err != nil {
			return err
		}
		c.rows = append(c.rows, row)
		size = size + len(row.Key) + len(row.Value)
		if len(c.rows) == aheadRows || size >= aheadBytes {
			c.complete = false
			break
		}
	}
	c.from = bytes.Clone(from)
	return nil
}

// SeekBefore implements index.Cursor.
func (c *slotCursor) SeekBefore(shard int, to []byte) (key, value []byte, _ error) {
	i := countBefore(c.rows, to)
	if c.from == nil || i == 0 || i == len(c.rows) && !c.complete {
		if err := c.loadBefore(shard, to); err != nil {
			return nil, nil, err
		}
		i = len(c.rows)
	}
	if i == 0 || !bytes.HasPrefix(c.rows[i-1].Key, shardStart(shard)) {
		return nil, nil, nil
	}
	return c.rows[i-1].Key, nonNil(c.rows[i-1].Value), nil
}

// loadBefore reads the last rows of a shard whose keys are less than to.
func (c *slotCursor) loadBefore(shard int, to []byte) error {
	c.from = nil
	c.rows = nil
	c.complete = false
	keys := []pebblestate.Range{{From: index.AppendPart(nil, shard, 0), To: to}}
	read := pebblestate.SlotRead{State: c.name, Shard: shard, Access: pebblestate.Backward, Ranges: keys}
	size := 0
	for row, err := range ReadSlots(c.ctx, c.snap, read) {
		if err != nil {
			return err
		}
		c.rows = append(c.rows, row)
		size += len(row.Key) + len(row.Value)
		if len(c.rows) == behindRows || size >= aheadBytes {
			break
		}
	}
	if len(c.rows) > 0 {
		slices.Reverse(c.rows)
		c.from = c.rows[0].Key
	}
	return nil
}

// shardStart returns what all keys of a shard begin with.
func shardStart(shard int) []byte {
	first := index.AppendPart(nil, shard, 0)
	return first[:len(first)-1]
}

// nonNil keeps an index from taking an empty value for an absent row.
func nonNil(value []byte) []byte {
	if value == nil {
		return []byte{}
	}
	return value
}
