// Package exec takes the batches of one pipeline through their steps.
//
// The coordinator (package coordinator) decides when each step runs. [Executor] is what its runner drives:
//
//	step     owner            from -> to
//	plan     planner          cursors, limits -> compute.Job (the batch and its ranges)
//	process  compute.Stages   job, what earlier batches left -> compute.Result
//	commit   committer        results -> sinks and external states (package deliver), then one atomic write
//
// These parts share only the timeline: the last commit, the batches in flight after it, and the state machine of package
// timing, which decides about idleness, held watermarks and drains. On the master of a cluster, package remote runs the
// tasks of the process step on the slots.
package exec
