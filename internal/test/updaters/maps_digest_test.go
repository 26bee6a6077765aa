package updaters

import (
	"errors"
	"fmt"
	"slices"
	"testing"

	"github.com/tridentd/tridentd/admin"
	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/engine/enginetest"
	"github.com/tridentd/tridentd/internal/operate/scripted"
	"github.com/tridentd/tridentd/replay"
	"github.com/tridentd/tridentd/txstate"
)

// The second batch overwrites the entry, so only a digest can show what the first one has written.
func TestAReplayNoticesOtherEntries(t *testing.T) {
	for name, opts := range map[string][]engine.PipelineOption{"one process": nil, "cluster": inCluster(t)} {
		t.Run(name, func(t *testing.T) {
			build := func(records int64, first string) *engine.Pipeline {
				p := engine.New("test", opts...)
				table, _ := engine.UpdateByKey(oneKey(numberStream(p, records)), "x", func(k *engine.Keyed[bool, int, int], n int64) error {
					mapA.Of(k).Set(0, []string{first, "last"}[n])
					return nil
				})
				table.Maps(mapA)
				return p
			}
			dir := t.TempDir()
			run(t, build(1, "first"), dir, false)
			run(t, build(2, "first"), dir, false)
			verify(t, build(2, "first"), dir)
			_, err := admin.Verify(t.Context(), admin.Target{Pipeline: build(2, "other"), DataDir: dir}, admin.VerifyOptions{})
			different, ok := errors.AsType[*replay.Different](err)
			if !ok {
				t.Fatalf("the replay returns %v", err)
			}
			expect(t, "what differs", different.What, "state x.a")
		})
	}
}

func TestTheDigestOfAMapCoversWhatABatchLeaves(t *testing.T) {
	digest := func(update func(orderedMap) error) []txstate.StateDigest {
		p := engine.New("test")
		table, results := engine.UpdateByKey(engine.GroupBy(commands(p), keyOf), "x", func(k *counter, _ command) error {
			return update(mapA.Of(k))
		})
		table.Maps(mapA)
		results.OnBadRecord(engine.Skip)
		all := enginetest.Run(t, p, inputsOf([]round{setting(0, 1)})...).Entries[0].States
		return slices.DeleteFunc(all, func(d txstate.StateDigest) bool { return d.State != "x.a" })
	}
	inOrder := digest(func(m orderedMap) error {
		m.Set(1, "one")
		m.Set(2, "two")
		return nil
	})
	expect(t, "digests", len(inOrder), 1)
	expect(t, "after a detour", digest(func(m orderedMap) error {
		m.Set(2, "one")
		m.Set(3, "three")
		m.Set(1, "one")
		m.Set(2, "two")
		m.Delete(3)
		return nil
	}), inOrder)
	swapped := digest(func(m orderedMap) error {
		m.Set(1, "two")
		m.Set(2, "one")
		return nil
	})
	expect(t, "swapped values have the same digest", slices.Equal(swapped, inOrder), false)
	expect(t, "digests of a failed call", len(digest(func(m orderedMap) error {
		m.Set(1, "one")
		return errors.New("unlucky")
	})), 0)
}

// In a large batch, an updater can run before its turn.
func TestTheDigestsOfMapsDoNotDependOnTheCores(t *testing.T) {
	var large round
	for n := range 600 {
		c := command{Key: fmt.Sprintf("%01000d", n), Set: []int64{}, Cancel: []int64{}}
		large.partitions[0] = append(large.partitions[0], c)
	}
	digests := func(procs int) []txstate.StateDigest {
		p := engine.New("test")
		byKey := engine.GroupBy(commands(p), keyOf)
		for _, name := range []string{"x", "y"} {
			table, _ := engine.UpdateByKey(byKey, name, func(k *counter, _ command) error {
				mapA.Of(k).Set(0, name)
				return nil
			})
			table.Maps(mapA)
		}
		in, pl, db := scriptOf(t, p, []round{large})
		must(0, in.Run(t.Context(), pl, db, scripted.Circumstances{Procs: procs, Pending: 1}))
		return must(scripted.Entries(t.Context(), db))[0].States
	}
	alone := digests(1)
	expect(t, "digests", len(alone), 2)
	expect(t, "with four cores", digests(4), alone)
}
