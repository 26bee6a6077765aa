package sinkport

// Expecter is a sink that can be told not to create a missing destination again.
type Expecter interface {
	// ExpectDestination says that the sink has written to its destination before. If that is missing, the claim then
	// reports no progress and creates nothing, so that the user can still restore it. It is called before Claim.
	ExpectDestination()
}
