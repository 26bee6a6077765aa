package plan

// CustomAggregate is an aggregate that calls a user's functions when it applies deltas. The deltas name the records of
// their values, so that a value on which a function fails can be rejected. Package custom implements it.
type CustomAggregate interface {
	// NewApplier creates an Applier for one goroutine.
	NewApplier() Applier
	// NewRecombiner returns nil if its step is among those of TaskContext.Uncombined.
	NewRecombiner(uncombined []string) Recombiner
	// CombinesIn reports whether it is the agg.Combine of the step with this label. See TaskContext.Uncombined.
	CombinesIn(step string) bool
}

// Applier replaces Fold.Merge and State.Update for a CustomAggregate.
type Applier interface {
	// Apply returns the value of c.Key after its concatenated deltas, or nil if it has rejected all their values. old is
	// nil if the key is absent. digested stands for the change in the state's digest. Both results are valid until the
	// next call. Of the context, it needs only Batch, Key, OnBad, StepPolicies, Skipped, Meter and Reject.
	Apply(c *KeyContext, old, deltas []byte) (value, digested []byte, err error)
}
