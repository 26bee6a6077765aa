package compute

import (
	"slices"

	"github.com/tridentd/tridentd/internal/base/effort"
	"github.com/tridentd/tridentd/internal/plan"
)

// expectedKeys is how many keys a plan.LookupTask gets in advance. The misses of that many can overlap, and their rows
// stay in the processor's cache until they are used.
const expectedKeys = 64

// HandInOrder gives a stage the deltas of one task as they were added. The meter may be nil.
func HandInOrder(meter *effort.Meter, stage plan.StageTask, in *plan.Deltas) error {
	for _, run := range in.Runs() {
		c := run.Read(0)
		for c.Next() {
			meter.Examine(1)
			if err := stage.Row(c.Key, c.Value); err != nil {
				return err
			}
		}
		if err := c.Err(); err != nil {
			return err
		}
	}
	lookup, expects := stage.(plan.LookupTask)
	var keys [][]byte
	for some := range slices.Chunk(in.InOrder(), expectedKeys) {
		if expects && len(some) == expectedKeys {
			keys = slices.Grow(keys[:0], expectedKeys)
			for i := range some {
				keys = append(keys, in.Key(&some[i]))
			}
			lookup.Expect(keys)
		}
		for i := range some {
			meter.Examine(1)
			if err := stage.Row(in.Key(&some[i]), in.Value(&some[i])); err != nil {
				return err
			}
		}
	}
	return nil
}
