package updater

import (
	"iter"

	"github.com/tridentd/tridentd/internal/base/index"
	"github.com/tridentd/tridentd/internal/op/opstate"
)

// EachPending calls yield with the time of each timer of one key, on either clock, in ascending order. stored is the key's
// value in the state of the timers, and x must have that key selected.
func EachPending(x *index.Index, stored []byte, yield func(at int64) error) error {
	var first timers
	if err := first.open(x, stored); err != nil {
		return err
	}
	times := first.times()
	if first.second != nil {
		second := timers{number: batchTimersMap}
		if err := second.open(x, first.second); err != nil {
			return err
		}
		times = merged(times, second.times())
	}
	for at := range times {
		if err := yield(at); err != nil {
			return err
		}
	}
	return x.Err()
}

func (t *timers) times() iter.Seq[int64] {
	return func(yield func(int64) bool) {
		for timer := range t.byTime.All() {
			if !yield(opstate.TimeOf(timer.Key)) {
				return
			}
		}
	}
}

// merged merges two ascending sequences.
func merged(a, b iter.Seq[int64]) iter.Seq[int64] {
	return func(yield func(int64) bool) {
		next, stop := iter.Pull(b)
		defer stop()
		other, ok := next()
		for at := range a {
			for ; ok && other < at; other, ok = next() {
				if !yield(other) {
					return
				}
			}
			if !yield(at) {
				return
			}
		}
		for ok && yield(other) {
			other, ok = next()
		}
	}
}
