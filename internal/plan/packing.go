package plan

// Packable is an Operator whose keys the executor may store together, in runs, while they are about to expire. Such keys
// have no row and no timer of their own, so only the operator may read its state. Key may be called without deltas
// before a key's timer is due.
type Packable interface {
	Operator
	// Packable marks the type.
	Packable()
}
