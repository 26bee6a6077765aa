package cdc

import "github.com/tridentd/tridentd/internal/plan"

// restoresDeleted reports whether an event repeats the one whose row a user has deleted.
func (x *entry) restoresDeleted(e *Event) bool {
	return x.deleted() && x.hidden && !e.Position.IsUnknown() && e.Position.Same(x.position)
}

// Delete implements plan.Deleting. The key's position is remembered for a while, so an event that the
// connector repeats does not bring the row back.
func (o *table) Delete(c *plan.KeyContext, old []byte) (_ []byte, keep bool, _ error) {
	o.c = c
	stored, err := found(c.Output.Get(c.Key))
	if err != nil {
		return nil, false, err
	}
	x := &o.entry
	if err := x.load(old, o.common, stored); err != nil {
		return nil, false, err
	}
	x.waiting = nil
	if x.live {
		o.remove(x, x.keyState, step{})
		x.hidden = true
	}
	x.expire(c.Now)
	o.val = x.keyState.append(o.val[:0])
	return o.val, !x.isEmpty(), c.DeleteRow(o.rows.Emit) // a mirror emits nothing: its table deletes the key itself
}
