package ttl

import (
	"github.com/tridentd/tridentd/internal/op/opstate"
	"github.com/tridentd/tridentd/internal/plan"
)

// Delete implements plan.Deleting.
func (o *Operator) Delete(c *plan.KeyContext, _ []byte) (_ []byte, keep bool, _ error) {
	return nil, false, c.DeleteRow(o.Emit)
}

// Delete implements plan.Deleting.
func (o *periodAggregate) Delete(c *plan.KeyContext, old []byte) (_ []byte, keep bool, _ error) {
	opstate.ClearTails(c.Index)
	return o.rows.Delete(c, old)
}
