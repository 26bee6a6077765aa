package share

import (
	"context"
	"fmt"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/state"
)

// drawChange returns an attempt that replaces the rows of "nodes" and edits one of "counts", with its edits.
// The values of the new nodes have the given size.
func (c *cluster) drawChange(nodes, size int) (a attempt, edits *Edits) {
	a = c.draw(0, 1)
	a.sets = nil
	a.after = c.want.clone()
	a.after["nodes"] = map[string]string{}
	edits = NewEdits(c.master, testSlots)
	c.t.Cleanup(edits.Close)
	add := func(name string, op state.Op, key, value string) {
		slot := testHomes[name]([]byte(key)) % testSlots
		edits.Add(slot, name, state.Write{Op: op, Key: []byte(key), Value: []byte(value)})
		a.after[name][key] = value
	}
	for range nodes { // some keys exist already, and some are written twice
		key := fmt.Sprintf("%c%d", 'a'+c.rand.IntN(4), c.rand.IntN(nodes*2/3))
		add("nodes", state.Set, key, fmt.Sprintf("%0*d", size, c.rand.Uint32()))
	}
	add("counts", state.Delete, "a1", "")
	add("counts", state.Set, "a1", "set after its deletion")
	c.must(edits.Finish([]string{"nodes", "unknown"}))
	return a, edits
}

func (c *cluster) prepareChange(a attempt, slot int, edits *Edits) {
	c.t.Helper()
	change := c.shares[slot].NewChange()
	c.t.Cleanup(change.Close)
	fetch := func(_ context.Context, number uint64) ([]byte, error) { return edits.Page(uint64(slot), number) }
	c.must(change.Build(c.t.Context(), a.ref.Txid, fetch))
	c.must(c.shares[slot].Append(c.t.Context(), a.ref, c.last.Txid, change.Sets(), nil, ""))
}

// Each slot crashes or loses its disk between preparing a change and hearing of its outcome.
func TestAChangeTakesEffectOnlyIfItCommits(t *testing.T) {
	for seed, commits := range []bool{false, true} {
		c := newCluster(t, uint64(seed))
		c.commit(c.draw(40, 4))
		c.seed(1)
		c.run(c.draw(40, 4))
		a, edits := c.drawChange(30, 10)
		for slot, s := range c.shares {
			c.prepareChange(a, slot, edits)
			c.must(s.sendImage(t.Context())) // the prepared rows must survive it
		}
		c.check(c.snapshot(c.master), c.want)
		if commits {
			c.commit(a)
			c.must(c.shares[0].Apply(t.Context(), a.ref))
		}
		c.restart(1, c.crashed(1))
		c.restart(2, vfs.NewCrashableMem())
		c.check(c.snapshot(c.master), c.want)

		c.run(c.draw(10, 4))
		c.check(c.snapshot(c.master), c.want)
		c.must(Gather(t.Context(), c.master, c))
		c.check(c.snapshot(c.master), c.want)
	}
}

func TestALargeChangePassesThroughFiles(t *testing.T) {
	c := newCluster(t, 1)
	c.commit(c.draw(40, 4))
	c.seed(1)
	const size = 10 << 10
	a, edits := c.drawChange(sortBudget/size, size)
	if held := edits.files.Held(); held > assemblyBytes {
		t.Errorf("the master has %d bytes of the change in memory", held)
	}
	for slot := range c.shares {
		c.prepareChange(a, slot, edits)
	}
	c.commit(a)
	for _, s := range c.shares {
		c.must(s.Apply(t.Context(), a.ref))
	}
	c.check(c.snapshot(c.master), c.want)
}

func TestRowsInSlotsNeverLookEmpty(t *testing.T) {
	c := newCluster(t, 1)
	c.commit(c.draw(10, 4))
	c.seed(1)
	snap := c.snapshot(c.master)
	defer snap.Close()
	cursor := snap.Cursor("nodes")
	defer cursor.Close()
	_, _, seek := cursor.Seek(0, nil)
	_, _, seekBefore := cursor.SeekBefore(0, []byte{state.IndexMark, 1})
	_, lookup := cursor.Lookup(0, nil)
	_, stored := pebblestate.ReadStored(snap, "nodes", nil, func(_, _ []byte) bool { return true })
	errs := map[string]error{"Seek": seek, "SeekBefore": seekBefore, "Lookup": lookup, "ReadStored": stored}
	for read, err := range errs {
		if err == nil {
			t.Errorf("%s finds no rows, and no error", read)
		}
	}
}
