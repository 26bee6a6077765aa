package vecop

import (
	"bytes"
	"encoding/binary"
	"slices"

	"github.com/tridentd/tridentd/internal/base/keytable"
	"github.com/tridentd/tridentd/internal/base/spill"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/op/accum"
	"github.com/tridentd/tridentd/internal/op/keyedwindow"
	"github.com/tridentd/tridentd/internal/op/stored"
)

// This file bounds the memory of a combiner. When memory is short, it does one of two things.
//
// If any grouping of merges gives the same cells, it sends its groups early and starts again. Otherwise, as for a sum of
// floats, each group must see all of its rows. The combiner then keeps the groups that it has, and defers the rows of all
// others: they are sorted by key on disk, and added up at the end.

// combinerMemory is what a combiner knows about its size.
type combinerMemory struct {
	account spill.Account
	pinned  spill.Account // for groups that cannot be sent early
	content spill.Content

	groupBytes int // an estimate, from a sample of the groups
	sampledAt  int // the number of groups then
	blocks     int // since then

	deferred *spill.Sorter // nil while new groups are accepted
	kept     int           // the number of groups when deferring began
	sel      []int32
	groups   []int32
	entry    []byte
}

// sendsEarly reports whether the combiner may send its groups before the task ends.
func (c *combiner) sendsEarly() bool {
	switch {
	case c.t.sendsLast:
		return false
	case c.list != nil:
		return c.spans.Gap == 0 || !stored.EqualsDiffer(c.to)
	}
	return stored.Regroups(c.to) && !c.expires
}

func (c *combiner) len() int {
	if c.list != nil {
		return len(c.list.rows)
	}
	return c.groups.Len()
}

// Estimates of memory beyond keys and cells, with the room that growing slices leave unused.
const (
	groupOverhead    = 96
	cellOverhead     = 24
	distinctOverhead = 112
)

// sampleBlocks is after how many blocks the groups are sampled again, even if their number has not grown.
const sampleBlocks = 32

// size estimates the memory of the groups.
func (c *combiner) size() int {
	m, n := &c.memory, c.len()
	m.blocks++
	if n > m.sampledAt+m.sampledAt/4 || m.blocks > sampleBlocks && n > 0 {
		m.groupBytes = c.sample()
		m.sampledAt = n
		m.blocks = 0
	}
	size := n * m.groupBytes
	for _, a := range c.accums {
		if l, ok := a.(accum.Listing); ok {
			size += l.ListBytes()
		}
	}
	if c.list != nil {
		size += c.list.size()
	}
	return size
}

// sample estimates the memory of one group, without its lists.
func (c *combiner) sample() int {
	samples, size := min(1+c.len()/64, 4), 0
	for i := range samples {
		group := i * c.len() / samples
		size += len(c.key(group))
		for _, a := range c.accums {
			if _, ok := a.(accum.Listing); !ok {
				c.cells = a.Append(c.cells[:0], group)
				size += len(c.cells)
			}
		}
	}
	return groupOverhead + cellOverhead*len(c.accums) + 2*size/samples
}

// relieve checks the combiner's memory after each block. If memory is short, it sends the groups early or begins to
// defer the rows of new groups.
func (c *combiner) relieve() error {
	m := &c.memory
	if m.deferred != nil {
		c.groups.Truncate(m.kept)
		c.latest = c.latest[:min(len(c.latest), m.kept)]
		c.resetPanes()
	}
	groups, distinct := c.size(), distinctOverhead*c.distinct.seen.Len()
	if c.sendsEarly() {
		if m.account.Over(groups + distinct) {
			return c.restart()
		}
		return nil
	}
	if m.deferred != nil || c.list != nil {
		if err := m.pinned.Pin(groups, &m.content); err != nil {
			return err
		}
		groups = 0
	}
	if !m.account.Over(groups + distinct) {
		return nil
	}
	m.account.Release()
	if m.deferred == nil && c.list == nil {
		m.deferred, m.kept = c.t.tc.Space.NewSorter(), c.groups.Len()
	}
	err := c.sendDistinct() // their order does not matter
	c.distinct.seen, c.distinct.sets = keytable.Table{}, nil
	return err
}

// restart sends the groups, and frees their memory.
func (c *combiner) restart() error {
	err := c.send()
	if c.size() > 2*c.t.tc.Space.Piece() {
		c.groups, c.spans = keytable.Table{}, keyedwindow.Spans{}
		c.allocate()
	}
	c.clear()
	c.resetPanes()
	c.memory.account.Release()
	return err
}

func (c *combiner) resetPanes() {
	for _, p := range c.paths {
		p.panes.reset()
	}
}

// deferNew defers the rows whose groups are not kept, and returns the others. A deferred row is the number of its path, its
// event time if rows expire by that, and the arguments of all functions.
func (c *combiner) deferNew(p *combineStep, sel, groups []int32) (_, _ []int32) {
	m, path := &c.memory, slices.Index(c.paths, p)
	m.sel, m.groups = m.sel[:0], m.groups[:0]
	for k, i := range sel {
		if int(groups[k]) < m.kept {
			m.sel = append(m.sel, i)
			m.groups = append(m.groups, groups[k])
			continue
		}
		m.entry = binary.AppendUvarint(m.entry[:0], uint64(path))
		if c.expires {
			m.entry = binary.AppendVarint(m.entry, p.times.Int[p.f.records[i]])
		}
		m.entry = vec.AppendRow(m.entry, p.all, int(i))
		m.deferred.Add(0, spill.Entry{Key: c.groups.Key(int(groups[k])), Value: m.entry})
	}
	return m.sel, m.groups
}

// addDeferred adds up the deferred rows, after the other groups have been sent. It sends each group once it is complete.
func (c *combiner) addDeferred() error {
	m, space := &c.memory, c.t.tc.Space
	rows := m.deferred.Drain()
	m.deferred = nil
	var key []byte
	var columns [2]vec.Column
	for n := 0; rows.Next(); n++ {
		fresh := c.groups.Len() == 0 || !bytes.Equal(key, rows.Key)
		if fresh && c.groups.Len() > 0 && c.size() >= space.Piece() {
			if err := c.restart(); err != nil {
				return err
			}
		}
		if fresh {
			key = c.groups.Key(int(c.groups.Number(rows.Key)))
		}
		if err := c.addRow(rows.Value, &columns); err != nil {
			return err
		}
		if n%BlockRows == 0 { // the lists of one group can grow without bound
			if err := m.pinned.Pin(c.size(), &m.content); err != nil {
				return err
			}
		}
	}
	if err := rows.Err(); err != nil {
		return err
	}
	return c.send()
}

// addRow adds a deferred row to the last group.
func (c *combiner) addRow(b []byte, columns *[2]vec.Column) (err error) {
	path, n := binary.Uvarint(b)
	p, group := c.paths[path], c.groups.Len()-1
	b = b[n:]
	if c.expires {
		at, n := binary.Varint(b)
		c.latest.Note(group, at)
		b = b[n:]
	}
	if c.x.Retracts {
		c.rows = vec.Extend(c.rows, group+1)
		c.rows[group]++
	}
	m := &c.memory
	m.sel = append(m.sel[:0], 0)
	m.groups = append(m.groups[:0], int32(group))
	for i, a := range c.accums {
		var args [2]*vec.Column
		for k, like := range [...]*vec.Column{p.args[i].column, p.bys[i].column} {
			if like == nil {
				continue
			}
			var v value.Value
			if v, b, err = value.DecodeBinary(b); err != nil {
				return err
			}
			args[k] = &columns[k]
			args[k].Reset(like.Type, 1)
			if err := args[k].SetValue(0, v); err != nil {
				return err
			}
		}
		a.Grow(group + 1)
		if bad, err := a.Add(args[0], args[1], m.sel, m.groups); err != nil {
			c.overflow(p, i, bad, err)
			return c.failed
		}
	}
	return nil
}
