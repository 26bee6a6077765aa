package asof

import "github.com/tridentd/tridentd/internal/plan"

// Delete implements plan.Deleting. Unlike a tombstone, it also removes the earlier versions.
func (o *History) Delete(c *plan.KeyContext, old []byte) (_ []byte, keep bool, _ error) {
	open(&o.versions, c.Index, old)
	o.versions.Clear()
	return nil, false, c.DeleteRow(o.Emit)
}
