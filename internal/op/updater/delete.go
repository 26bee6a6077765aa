package updater

import (
	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/internal/op/opstate"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/txstate"
)

// Delete implements plan.Deleting. It drops the key's maps, timers and waiting records, and calls no function.
func (o *operator) Delete(c *plan.KeyContext, _ []byte) (_ []byte, keep bool, _ error) {
	opstate.ClearTails(c.Index)
	deleteMaps(c.Index)
	o.value = o.value[:0]
	return nil, false, o.write(c)
}

// Emptied returns a value of the state of the timers without its timers and waiting records. It wakes at the same time,
// and is then removed.
func Emptied(stored []byte) []byte {
	wake := readSummary(enc.NewReader(stored)).wake
	return pending{summary: summary{wake: wake, last: txstate.NoTime}}.append(nil)
}
