package compute

import (
	"fmt"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/txstate"
)

// CheckSemantics refuses an entry that a later release recorded under rules that this build does not know.
func CheckSemantics(e *txstate.Entry) error {
	if e.Semantics <= txstate.CurrentSemantics {
		return nil
	}
	err := batch.NewError(batch.Permanent, batch.CodeStoreForeign, "open",
		fmt.Errorf("it was recorded under semantics version %d, and this build knows versions up to %d",
			e.Semantics, txstate.CurrentSemantics),
		"use the release that wrote it, or a later one")
	err.Txid = e.Txid
	return err
}
