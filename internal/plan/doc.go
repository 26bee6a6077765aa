// Package plan defines the compiled form of a pipeline, which package engine (Go) and package spec (YAML) produce and
// package internal/runtime/exec runs.
//
// A plan has one Task per source partition: the whole chain of steps from decoding to the map-side combine, fused by
// the compiler. A task outputs combined deltas by key for each exchange that it feeds. Only bytes pass between stages.
// The deltas of all tasks of a batch are merged per shard, in key order and, for equal keys, in source-partition order.
// They then update a state or feed a later stage. Nothing in a plan depends on the number of cores.
package plan
