package txstate

// Semantics is the version of the rules by which a batch was computed and digested. A release raises it when it
// changes what existing batches would produce. Replays, and batches that are recorded but not committed, follow the
// version in their ledger entry.
type Semantics uint32

const (
	// SemanticsInitial is the version of the first release, and of every stored entry that names none.
	SemanticsInitial Semantics = 1
	// SemanticsStableDigests digests rejected rows and dead letters by their kind, location and content. The initial
	// version also digests their step label and cause. Results are the same in both.
	SemanticsStableDigests Semantics = 2

	// CurrentSemantics is the version of new batches.
	CurrentSemantics = SemanticsStableDigests
)
