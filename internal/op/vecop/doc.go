// Package vecop runs a relational plan on columns. Compile turns its stages into a plan.Plan.
//
// A task decodes the fields in use into columns, BlockRows records at a time (task.go, input.go, package decode). It runs the steps
// of all its branches over a selection of the block's rows (steps.go). The last step of a branch passes the rows to a
// collector, which all paths to the same operator or sink share: it combines them by key (aggregate.go, combine.go),
// keeps the last of each key (latest.go), encodes them whole (send.go) or makes records of them (sink.go). After an
// exchange, a stage turns the operator's results back into columns for a task of its own (stage.go, stage_*.go).
//
// Results depend only on the order of records within a partition. They do not depend on how an emitter splits records
// into chunks, on the size of a block, or on which branches share a task.
//
// Steps, collectors and accumulators are called through interfaces once for each block, not for each row. The exception
// is the accumulators of sessions and count windows, which need one delta for each row.
package vecop
