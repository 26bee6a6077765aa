// Package losses tests that an edit which would lose results is refused, and that each offer of the refusal does what
// its plan says. TestRandomChains is the random test of the law that an edit loses no history.
package losses
