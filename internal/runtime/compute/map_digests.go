package compute

import (
	"slices"
	"strings"

	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/txstate"
)

// The entries of an updater's maps are stored in a private state, but users can query them. Each map therefore has a
// digest of its own in the ledger, under its plan.MapName. It is a sum over the keys whose entries the batch has
// changed, and counts one write for each. It does not depend on how keys are divided among shards, pieces or slots.

// mapDigests has the digests of the maps that have changed, sorted by name.
type mapDigests []txstate.StateDigest

// add adds the digests of other keys.
func (all *mapDigests) add(more ...txstate.StateDigest) {
	for _, d := range more {
		i, found := slices.BinarySearchFunc(*all, d, byDigestedState)
		if !found {
			*all = slices.Insert(*all, i, txstate.StateDigest{State: d.State})
		}
		(*all)[i].Writes += d.Writes
		(*all)[i].Digest += d.Digest
	}
}

func byDigestedState(a, b txstate.StateDigest) int { return strings.Compare(a.State, b.State) }

// mapChanged implements plan.KeyContext.MapChanged.
func (k *keyWorker) mapChanged(name string, change uint64) {
	k.out.maps.add(txstate.StateDigest{State: name, Writes: 1, Digest: digest(seedChange).bytes(k.key).word(change).sum()})
}

// hasMap reports whether the operator of an exchange has the map with a plan.MapName.
func hasMap(e *plan.Exchange, name string) bool {
	return e.Process() != nil && slices.Contains(e.Process().Maps, name)
}
