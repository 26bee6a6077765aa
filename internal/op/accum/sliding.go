package accum

// Sliding is an operator that may move a frame over the rows of a key.
type Sliding interface {
	// KeptInFrame returns the greatest number of rows whose values its accumulators keep in an opstate.Scratch.
	KeptInFrame() int64
}

// KeepsValues reports whether an accumulator keeps the values themselves, and not only a summary. a may be nil.
func KeepsValues(a Retracting) bool {
	switch a.(type) {
	case nil, *counter, *countSum, *totals, *fold:
		return false
	default:
		return true
	}
}
