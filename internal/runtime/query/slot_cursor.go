package query

import (
	"bytes"
	"context"
	"sort"

	"github.com/tridentd/tridentd/internal/base/index"
	"github.com/tridentd/tridentd/pebblestate"
)

// slotCursor is an index.Cursor over rows that the slots of a cluster hold. Each read is a request to every slot, so it
// reads ahead, also into the next shards.
type slotCursor struct {
	ctx  context.Context
	snap *pebblestate.Snapshot
	name string

	// rows are the first rows from the key from on. complete says that there are no others.
	from     []byte
	rows     []pebblestate.Row
	complete bool
}

// How far a slotCursor reads ahead.
const (
	aheadRows  = 512
	aheadBytes = 1 << 20
)

// Seek implements index.Cursor.
func (c *slotCursor) Seek(shard int, from []byte) (key, value []byte, err error) {
	i := sort.Search(len(c.rows), func(i int) bool { return bytes.Compare(c.rows[i].Key, from) >= 0 })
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
	c.from, c.rows, c.complete = nil, nil, true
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

// SeekBefore implements index.Cursor. Slots read only forward, so it scans the shard.
func (c *slotCursor) SeekBefore(shard int, to []byte) (key, value []byte, _ error) {
	for row, err := range c.snap.ScanShard(c.ctx, c.name, shard, shardStart(shard), to) {
		if err != nil {
			return nil, nil, err
		}
		key, value = row.Key, nonNil(row.Value)
	}
	return key, value, nil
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
