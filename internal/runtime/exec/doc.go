// Package exec computes and commits the batches of one pipeline.
//
// The coordinator (package coordinator) decides when each step runs. [Executor] is what its runner drives, and is a
// composition of three parts that own their state:
//
//	step        owner      function     from -> to
//	plan        planner    planBatch    cursors, limits -> job (the batch and its ranges)
//	run source  stages     runSource    job, range, event times -> exchange.TaskOutput
//	exchange    stages     transfer     task outputs of a stage, through an exchange.Exchange
//	run shard   stages     runShard     deltas of one shard, state before the batch -> shardOutput
//	assemble    program    assemble     job, carry, stage outputs -> result (write sets, sink output, next carry)
//	commit      committer  commit       results -> sinks and external states, then one atomic write
//
// Exchange and run shard repeat for each of the plan's exchanges. The parts share only the timeline: the last commit
// and the batches in flight after it.
//
// What a batch writes is a function of its job, the records in its ranges and what earlier batches left. It does not
// depend on the number of cores or of batches in flight. Tasks run in parallel and are merged in task order. Shards
// run in parallel, each in key order and txid order.
package exec
