package plan

import "github.com/tridentd/tridentd/txstate"

// Deletable marks an exchange that stores a part of each key of a state from which users can delete keys. The input of
// such a state is append-only, so nothing upstream can retract a deleted row later.
//
// The exchange is a Fold, or its operator is Deleting.
type Deletable struct {
	State string
	// ByPrefix says that the exchange has many keys for each key of the state, all of which begin with that key.
	ByPrefix bool
	// Views lists the views in SQL that have at most one row for each key, under the same key. Only the exchange with
	// the state's rows has them.
	Views []txstate.KeyNames
}

// Deleting is an Operator from which keys can be deleted.
type Deleting interface {
	// Delete is called in place of Operator.Key, and returns the same. It removes what the operator stores for c.Key,
	// retracts its row, and emits no other result. old may be nil.
	Delete(c *KeyContext, old []byte) (value []byte, keep bool, err error)
}

// DeleteRow retracts and deletes the row that Output has for the current key. emit is that of the output.
func (c *KeyContext) DeleteRow(emit Emit) error {
	if err := c.RetractRow(c.Key); err != nil {
		return err
	}
	c.Output.Delete(c.Key)
	if emit&EmitDeletes == 0 {
		return nil
	}
	return c.Emit(nil)
}
