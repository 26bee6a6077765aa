package aggregate

import (
	"github.com/tridentd/tridentd/internal/op/opstate"
	"github.com/tridentd/tridentd/internal/plan"
)

// Delete implements plan.Deleting, for an aggregate whose input is append-only.
func (o *aggregate) Delete(c *plan.KeyContext, _ []byte) (_ []byte, keep bool, _ error) {
	opstate.ClearTails(c.Index)
	return nil, false, c.DeleteRow(o.Emit)
}

// Delete implements plan.Deleting.
func (o *periodAggregate) Delete(c *plan.KeyContext, old []byte) (_ []byte, keep bool, _ error) {
	return o.described.Delete(c, old)
}

// Delete implements plan.Deleting.
func (*Seen) Delete(*plan.KeyContext, []byte) (_ []byte, keep bool, _ error) { return nil, false, nil }
