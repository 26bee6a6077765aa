// Package losses tests that an edit which would lose results is refused, and that each offer of the refusal does what
// its plan says. TestRandomChains is the random test of the law that an edit loses no history.
//
// Two groups of files test the edits that succeed although input is gone:
//
//   - successor_*: edited views and sinks in SQL keep their rows. Each test deletes its input files once they are read.
//   - partial_*: fills from topics that have expired, been compacted or been recreated.
package losses
