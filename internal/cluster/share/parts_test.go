package share

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/tridentd/tridentd/internal/base/spill"
	"github.com/tridentd/tridentd/internal/base/spill/spilltest"
	"github.com/tridentd/tridentd/internal/cluster/protocol"
	"github.com/tridentd/tridentd/state"
)

// spillSets moves the writes of some sets to the file of a space.
func spillSets(space *spill.Space, sets []*state.WriteSet) []*state.WriteSet {
	for _, set := range sets {
		w := space.NewIndexedWriter()
		for shard, writes := range set.Shards {
			for _, write := range writes {
				w.Add(shard, spill.WriteEntry(write))
			}
		}
		spilled := spill.NewWrites(testShards)
		spilled.Add(w.Flush())
		set.Spilled = spilled
		clear(set.Shards)
	}
	return sets
}

// An attempt that would replace a prepared one is interrupted at each of its parts. The prepared one then commits.
func TestInterruptedPartsHaveNoEffect(t *testing.T) {
	const slot = slotWithParts
	c := newCluster(t, 9)
	c.seed(1)
	unfinished := c.draw(20, 4)
	for failing := 1; ; failing++ {
		a := c.draw(20, 4)
		for slot := range testSlots {
			c.prepare(a, slot)
		}
		unfinished.ref.Txid = a.ref.Txid
		c.journals[slot].failAppend = failing
		err := c.shares[slot].Append(t.Context(), unfinished.ref, c.last.Txid, unfinished.setsOf(slot), nil, "")
		if err == nil && failing > 3 {
			break
		}
		if !errors.Is(err, errInjected) {
			t.Fatalf("the failure of part %d returns %v", failing, err)
		}
		c.must(c.shares[slot].Close())
		if pending := c.open(slot).Pending; !slices.Equal(pending, []protocol.Ref{a.ref}) {
			t.Fatalf("after the failure of part %d, %v is pending, want %v", failing, pending, a.ref)
		}
		c.commit(a)
		for _, s := range c.shares {
			c.must(s.Apply(t.Context(), a.ref))
		}
		if failing == 2 { // the image is followed by the abandoned part
			c.must(c.shares[slot].sendImage(t.Context()))
		}
		c.restart(slot, vfs.NewCrashableMem())
		c.check(c.snapshot(c.master), c.want)
	}
	c.must(Gather(t.Context(), c.master, c))
	c.check(c.snapshot(c.master), c.want)
}

func TestSpilledBatchesAreJournaledInParts(t *testing.T) {
	c := newCluster(t, 10)
	c.seed(1)
	space := spilltest.Space(t, 1)
	var a attempt
	var wantOutput string
	for _, text := range []string{"replaced", "committed"} {
		a = c.draw(100, 4)
		output := space.NewBlocks()
		for range 50 {
			output.Append([]byte(text))
		}
		wantOutput = strings.Repeat(text, 50)
		for slot, s := range c.shares {
			c.must(s.Append(t.Context(), a.ref, 0, spillSets(space, a.setsOf(slot)), output, ""))
		}
	}
	for _, record := range c.journals[slotWithParts].content.writes {
		if len(record) > 2*c.config(slotWithParts).partBytes {
			t.Fatalf("a record has %d bytes", len(record))
		}
	}
	c.restart(0, vfs.NewCrashableMem())
	c.restart(slotWithParts, vfs.NewCrashableMem())
	c.commit(a)
	for slot, s := range c.shares {
		if got := c.output(slot, a.ref); got != wantOutput {
			t.Errorf("slot %d has the output %q", slot, got)
		}
		c.must(s.Apply(t.Context(), a.ref))
	}
	c.check(c.snapshot(c.master), c.want)
	if held := c.shares[slotWithParts].files.Held(); held != 0 {
		t.Errorf("the restored attempts still hold %d bytes", held)
	}
}
