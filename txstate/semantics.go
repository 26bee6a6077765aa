package txstate

import (
	"context"

	"github.com/tridentd/tridentd/batch"
)

// Semantics is the version of the rules by which a batch was computed and digested. A release raises it when it
// changes what existing batches would produce. Every batch is computed under the current version, also in a replay.
type Semantics uint32

const (
	// SemanticsInitial is the version of the first release, and of every stored entry that names none.
	SemanticsInitial Semantics = 1
	// SemanticsStableDigests digests rejected rows and dead letters by their kind, location and content. The initial
	// version also digests their step label and cause. It also includes the corrections that docs/internals/format.md
	// lists.
	SemanticsStableDigests Semantics = 2
	// Semantics3 includes the corrections that docs/internals/format.md lists for version 3.
	Semantics3 Semantics = 3
	// Semantics4 includes the corrections that docs/internals/format.md lists for version 4.
	Semantics4 Semantics = 4
	// Semantics5 includes the corrections that docs/internals/format.md lists for version 5.
	Semantics5 Semantics = 5
	// Semantics6 includes the corrections that docs/internals/format.md lists for version 6.
	Semantics6 Semantics = 6
	// Semantics7 includes the corrections that docs/internals/format.md lists for version 7.
	Semantics7 Semantics = 7
	// Semantics8 includes the corrections that docs/internals/format.md lists for version 8.
	Semantics8 Semantics = 8
	// Semantics9 includes the corrections that docs/internals/format.md lists for version 9.
	Semantics9 Semantics = 9
	// Semantics10 is the first version under which no state keeps an earlier meaning.
	Semantics10 Semantics = 10
	// Semantics11 includes the corrections that docs/internals/format.md lists for version 11.
	Semantics11 Semantics = 11

	// CurrentSemantics is the version of new batches. Its value grows from release to release.
	CurrentSemantics = Semantics11
)

// SemanticsOf returns the version of a committed entry, or CurrentSemantics if the store does not hold that entry.
func SemanticsOf(ctx context.Context, s Store, txid batch.Txid) (Semantics, error) {
	if txid > 0 {
		for e, err := range s.Entries(ctx, txid, txid) {
			return e.Semantics, err
		}
	}
	return CurrentSemantics, nil
}
