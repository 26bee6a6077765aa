package plan

import (
	"bytes"
	"encoding/binary"
	"iter"

	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/internal/base/spill"
)

// LoadMany is Load for a key whose deltas continue in rest, and need not fit in memory.
func (c *Changes) LoadMany(order ChangeOrder, deltas [][]byte, rest iter.Seq[[]byte], space *spill.Space) error {
	const perDelta = 64
	var disk *changeWriter
	size := 0
	limit := space.Piece()
	for d := range rest {
		deltas = append(deltas, d)
		size = size + len(d) + perDelta
		if size < limit {
			continue
		}
		if disk == nil {
			disk = &changeWriter{order: order, arrived: space.NewWriter(), weighted: space.NewSorter()}
			limit = min(limit, cachedBytes) // all further deltas go to disk too
		}
		if err := disk.add(deltas); err != nil {
			return err
		}
		deltas, size = deltas[:0], 0
	}
	if err := space.Err(); err != nil {
		return err
	}
	if disk == nil {
		return c.Load(order, deltas)
	}
	if err := disk.add(deltas); err != nil {
		return err
	}
	c.freeRuns()
	c.list, c.runs = c.list[:0], disk.finish(space)
	return space.Err()
}

// freeRuns frees the changes of the previous key, if they are on disk.
func (c *Changes) freeRuns() {
	if c.runs != nil {
		spill.Free(c.runs...)
		c.runs = nil
	}
}

// changeWriter writes changes to disk, as entries with the row as the key and the weight as the value.
type changeWriter struct {
	order    ChangeOrder
	weighted *spill.Sorter // those that are to be consolidated
	arrived  *spill.Writer // the others
	list     []Change
	weight   []byte
}

func (w *changeWriter) entry(c Change) spill.Entry {
	w.weight = enc.AppendVarint(w.weight[:0], c.Weight)
	return spill.Entry{Key: c.Row, Value: w.weight}
}

func changeOf(e spill.Entry) Change {
	weight, _ := binary.Varint(e.Value)
	return Change{Row: e.Key, Weight: weight}
}

func (w *changeWriter) add(deltas [][]byte) (err error) {
	w.list, err = ReadChanges(w.list[:0], deltas...)
	for _, c := range w.list {
		if w.order == Consolidated && !c.Appended() {
			w.weighted.Add(0, w.entry(c))
		} else {
			w.arrived.Add(0, w.entry(c))
		}
	}
	return err
}

// finish returns the runs that hold the changes, one after the other.
func (w *changeWriter) finish(space *spill.Space) []*spill.Run {
	net, c := space.NewWriter(), w.weighted.Drain()
	for ok := c.Next(); ok; {
		sum := changeOf(c.Entry)
		for ok = c.Next(); ok && bytes.Equal(c.Key, sum.Row); ok = c.Next() {
			sum.Weight += changeOf(c.Entry).Weight
		}
		if sum.Weight != 0 {
			net.Add(0, w.entry(sum))
		}
	}
	return []*spill.Run{net.Flush(), w.arrived.Flush()}
}

// yieldSpilled passes the changes on disk to yield. If it ends early for an error, the space has failed.
func (c *Changes) yieldSpilled(yield func(Change) bool) {
	for _, run := range c.runs {
		for cursor := run.Read(0); cursor.Next(); {
			c.Meter.Tick()
			if !yield(changeOf(cursor.Entry)) {
				return
			}
		}
	}
}
