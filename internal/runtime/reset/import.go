package reset

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/sorting"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/compute"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/txstate"
)

// Initial holds the positions and rows with which a pipeline takes over from another system. engine.Import documents
// the fields.
type Initial struct {
	From   string
	Moves  []Move
	States []compute.ImportedState
}

// Import writes initial positions and rows to the empty store of p, as txid 1.
func Import(ctx context.Context, p *plan.Plan, db *pebblestate.DB, in Initial, now time.Time) (txstate.Entry, error) {
	snap, err := db.Store().Load(ctx)
	if err != nil {
		return txstate.Entry{}, err
	}
	if snap.Txid > 0 || len(snap.Positions) > 0 || len(snap.Recorded) > 0 {
		return txstate.Entry{}, batch.NewError(batch.Permanent, batch.CodeConfiguration, "import",
			fmt.Errorf("the store is not empty: it is at txid %d", snap.Txid),
			"import into another data directory, reset the offsets instead, or remove the data directory if its data is not needed")
	}
	if in.From == "" || len(in.Moves) == 0 {
		return txstate.Entry{}, batch.NewError(batch.Permanent, batch.CodeConfiguration, "import",
			errors.New("the import has no positions or no origin"), "set Import.Moves and Import.From")
	}
	in.States = slices.Clone(in.States)
	sorting.Sort(in.States, func(a, b compute.ImportedState) int { return strings.Compare(a.Schema.Name, b.Schema.Name) })
	return write(ctx, db, p, in, now)
}
