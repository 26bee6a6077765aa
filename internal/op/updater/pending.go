package updater

import (
	"github.com/tridentd/tridentd/internal/base/index"
	"github.com/tridentd/tridentd/internal/op/opstate"
)

// EachPending calls yield with the time of each timer of one key, in ascending order. stored is the key's value in the
// state of the timers, and x must have that key selected.
func EachPending(x *index.Index, stored []byte, yield func(at int64) error) error {
	var t timers
	if err := t.open(x, stored); err != nil {
		return err
	}
	for timer := range t.byTime.All() {
		if err := yield(opstate.TimeOf(timer.Key)); err != nil {
			return err
		}
	}
	return x.Err()
}
