package plan

// Outdated names what an earlier release has computed differently from this one. Each value completes the sentence "An
// earlier release ...". A migration fills these states again, or else keeps their rows and marks them as accepted.
type Outdated struct {
	// States has the owners of the affected states. It includes the new operators of the Queries.
	States map[string]string
	// Sources has the sources that were read differently. Their settings can differ although the user has edited nothing.
	Sources map[string]string
	// Queries has the views and sinks in SQL that can differ from their stored plans although the user has edited nothing.
	Queries map[string]string
	// KeepsCase names the stored operators whose keys today's case rules leave as they are. In any other, a new record could
	// begin a second group next to its own.
	KeepsCase []string
	// Sinks names the sinks that have written their rows differently.
	Sinks []string
	// Retracting has those of States whose input can be retracted. They cannot keep their rows, because a retraction
	// under today's rules would not match them.
	Retracting map[string]bool
}
