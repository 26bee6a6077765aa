package updater

import (
	"github.com/tridentd/tridentd/internal/op/opstate"
	"github.com/tridentd/tridentd/internal/plan"
)

// Delete implements plan.Deleting. It drops the key's maps, timers and waiting records, and calls no function.
func (o *operator) Delete(c *plan.KeyContext, _ []byte) (_ []byte, keep bool, _ error) {
	opstate.ClearTails(c.Index)
	deleteMaps(c.Index)
	o.value = o.value[:0]
	return nil, false, o.write(c)
}
