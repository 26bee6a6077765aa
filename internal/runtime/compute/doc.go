// Package compute turns one planned batch into its result: write sets, sink output and the carry for the next batch.
// It reads sources and the committed store, and writes nothing.
//
//	function            from -> to
//	Stages.SourceStage  Job, the previous event times -> a Task for each range
//	Stages.StateStage   those tasks, the Past -> Result
//
// The state stage runs the plan's exchanges in order. Each one merges the deltas of all earlier tasks by shard and key,
// updates its state, and runs the tasks of the next stage. A [Runner] decides where tasks run: in this process, or on
// the slots of a cluster, each of which computes a [Share] of the batch.
//
// A result is a function of the job, the records in its ranges and what earlier batches left. It does not depend on
// the number of cores or of batches in flight. Tasks run in parallel and are merged in task order. Shards run in
// parallel, each in key order and txid order.
package compute
