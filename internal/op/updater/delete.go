package updater

import (
	"github.com/tridentd/tridentd/internal/op/opstate"
	"github.com/tridentd/tridentd/internal/plan"
)

// Delete implements plan.Deleting. It drops the key's maps, timers and waiting records, and calls no function.
func (o *operator) Delete(c *plan.KeyContext, old []byte) (_ []byte, keep bool, _ error) {
	if err := o.open(c, old); err != nil {
		return nil, false, err
	}
	o.clear(c)
	if _, err := o.saveBatchTimers(c); err != nil {
		return nil, false, err
	}
	return nil, false, o.write(c)
}

// clear drops all that the key has. The caller writes the empty value.
func (o *operator) clear(c *plan.KeyContext) {
	opstate.ClearTails(c.Index)
	deleteMaps(c.Index)
	o.value = o.value[:0]
	o.timers.forget()
	o.batchTimers.forget()
}
