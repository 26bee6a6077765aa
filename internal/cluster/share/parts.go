package share

import (
	"fmt"
	"slices"

	"github.com/tridentd/tridentd/internal/base/spill"
	"github.com/tridentd/tridentd/internal/cluster/protocol"
	"github.com/tridentd/tridentd/state"
)

// A large batch is written to the journal as consecutive records, its parts. Each is a short transaction of its own.
// The batch is prepared once its last part is there. Parts whose writer was interrupted have no effect: a restore drops
// them at the first record of the next batch. The local database and the images are never at a mark between two parts,
// so a trim removes all parts of a batch or none.

// The size of a part is that of the slot's memtable, which follows the memory limit, within these bounds.
const minPartBytes, maxPartBytes = 1 << 20, 8 << 20

// partLimit returns how much memory the content of one record may take, apart from its last row.
func (c *Config) partLimit() int {
	if c.partBytes > 0 {
		return c.partBytes
	}
	return int(min(max(c.Store.MemTableBytes, minPartBytes), maxPartBytes))
}

func writeBytes(w *state.Write) int { return spill.WriteBytes + len(w.Key) + len(w.Value) }

// heldBytes returns the memory that the writes of some sets take.
func heldBytes(sets []*state.WriteSet) (size int) {
	for _, set := range sets {
		for _, writes := range set.Shards {
			for i := range writes {
				size += writeBytes(&writes[i])
			}
		}
	}
	return size
}

func isSpilled(set *state.WriteSet) bool { return set.Spilled != nil }

// cutRecords passes the records of a batch to send. head has the fields that they all share.
func cutRecords(head write, p prepared, limit int, send func(*write) error) (err error) {
	// Releases that know no parts would deliver only the first block of a sink's output.
	small := p.output.Len() <= 1 && heldBytes(p.sets)+int(p.output.Size()) <= limit
	if small && !slices.ContainsFunc(p.sets, isSpilled) {
		head.sets = p.sets
		if head.output, err = p.output.Bytes(); err != nil {
			return err
		}
		return send(&head)
	}
	head.part = 1
	c := &cutter{open: head, limit: limit, send: send}
	for _, set := range p.sets {
		if err := c.addSet(set); err != nil {
			return err
		}
	}
	if err := c.addOutput(p.output); err != nil {
		return err
	}
	return send(&c.open)
}

// cutter fills one part after another.
type cutter struct {
	open        write
	size, limit int
	send        func(*write) error
}

// makeRoom sends the open part if it is full, and opens the next.
func (c *cutter) makeRoom() error {
	if c.size < c.limit {
		return nil
	}
	full := c.open
	full.more = true
	c.open.part++
	c.open.sets = nil
	c.open.output = nil
	c.size = 0
	return c.send(&full)
}

// sectionOf returns what the open part has of a set.
func (c *cutter) sectionOf(set *state.WriteSet) *state.WriteSet {
	if n := len(c.open.sets); n > 0 && c.open.sets[n-1].State == set.State {
		return c.open.sets[n-1]
	}
	section := &state.WriteSet{State: set.State, Shards: make([][]state.Write, len(set.Shards))}
	c.open.sets = append(c.open.sets, section)
	return section
}

func (c *cutter) addSet(set *state.WriteSet) error {
	c.sectionOf(set).DropWindows = set.DropWindows
	for shard := range set.Shards {
		for writes, err := range set.Pieces(shard) {
			if err == nil {
				err = c.addWrites(set, shard, writes)
			}
			if err != nil {
				return err
			}
		}
	}
	return nil
}

func (c *cutter) addWrites(set *state.WriteSet, shard int, writes []state.Write) error {
	for len(writes) > 0 {
		if err := c.makeRoom(); err != nil {
			return err
		}
		n := 0
		for ; n < len(writes) && c.size < c.limit; n++ {
			c.size += writeBytes(&writes[n])
		}
		section := c.sectionOf(set)
		section.Shards[shard] = append(section.Shards[shard], writes[:n]...)
		writes = writes[n:]
	}
	return nil
}

func (c *cutter) addOutput(output *spill.Blocks) error {
	for block, err := range output.All() {
		if err == nil {
			err = c.makeRoom()
		}
		if err != nil {
			return err
		}
		c.open.output = append(c.open.output, block...)
		c.size += len(block)
	}
	return nil
}

// assembly joins the parts of a batch in a temporary file.
type assembly struct {
	prepared
	ref    protocol.Ref
	parts  int
	writer *spill.Writer // writes the last set; nil until that set has a write
}

func newAssembly(ref protocol.Ref, space *spill.Space) *assembly {
	return &assembly{prepared: prepared{space: space, output: space.NewBlocks()}, ref: ref}
}

// check returns an error unless a record is the next part. a may be nil.
func (a *assembly) check(w *write) error {
	if a == nil || w.ref != a.ref || w.part != a.parts+1 {
		return fmt.Errorf("part %d of txid %d does not follow the part before it", w.part, w.ref.Txid)
	}
	return nil
}

// add adds the next part. After the last one, a.prepared has the write sets and the output.
func (a *assembly) add(w *write) error {
	a.parts++
	for _, section := range w.sets {
		if n := len(a.sets); n == 0 || a.sets[n-1].State != section.State {
			a.endSet()
			a.beginSet(section)
		}
		for shard, writes := range section.Shards {
			for i := range writes {
				a.addWrite(shard, writes[i])
			}
		}
	}
	if len(w.output) > 0 {
		a.output.Append(w.output)
	}
	if !w.more {
		a.endSet()
	}
	return a.space.Err()
}

func (a *assembly) beginSet(first *state.WriteSet) {
	set := &state.WriteSet{State: first.State, Shards: make([][]state.Write, len(first.Shards))}
	for _, start := range first.DropWindows {
		set.DropWindows = append(set.DropWindows, slices.Clone(start)) // so that the part can be freed
	}
	a.sets = append(a.sets, set)
}

// addWrite adds to the last set. Writes must come in the order of shard and key.
func (a *assembly) addWrite(shard int, w state.Write) {
	if a.writer == nil {
		a.writer = a.space.NewIndexedWriter()
	}
	a.writer.Add(shard, spill.WriteEntry(w))
}

func (a *assembly) endSet() {
	if a.writer == nil {
		return
	}
	set := a.sets[len(a.sets)-1]
	writes := spill.NewWrites(len(set.Shards))
	writes.Add(a.writer.Flush())
	set.Spilled = writes
	a.writer = nil
}
