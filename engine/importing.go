package engine

import (
	"context"
	"time"

	"github.com/tridentd/tridentd/internal/runtime/compute"
	"github.com/tridentd/tridentd/internal/runtime/reset"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/txstate"
)

// Import holds the initial positions and rows of a pipeline that takes over from another system.
type Import struct {
	// From describes where the positions were found. It is recorded in the ledger.
	From string
	// Moves are the positions. From is the offset at which a partition would start, and Next is the offset at which the
	// pipeline starts to read it. The two differ only if the records between them are gone and are skipped explicitly.
	Moves  []Move
	States []ImportedState
}

// ImportedState holds the initial rows of a state:
//
//	Schema state.Schema
//	Rows   []ImportedRow  each key once, in any order
type ImportedState = compute.ImportedState

// ImportedRow is a row in the store's encoding (internal/base/value/README.md), as a pebblestate.Snapshot returns it:
//
//	Key, Value []byte
type ImportedRow = compute.ImportedRow

// ImportInto writes initial positions and rows as txid 1, in one synced write. The store must be empty and open for
// writing; otherwise nothing changes.
func ImportInto(ctx context.Context, p *Pipeline, db *pebblestate.DB, in Import) (txstate.Entry, error) {
	pl, err := p.Plan()
	if err != nil {
		return txstate.Entry{}, err
	}
	return reset.Import(ctx, pl, db, reset.Initial(in), time.Now())
}
