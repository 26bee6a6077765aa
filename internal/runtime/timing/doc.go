// Package timing decides how time passes in a pipeline: which partitions are idle, which watermarks and clocks are held
// back, when a batch without data is needed, and how a bounded run ends. Package watermark then derives the watermarks
// from those decisions, which the ledger records.
//
// [Machine] is a state machine without locks, goroutines, a clock or I/O. [Machine.Step] is the only method that changes
// it. It takes an [Event], and returns a [Decision] for the caller to carry out. What the machine does not track itself,
// such as the status of the sources, comes as a [View].
//
// The events of one batch are:
//
//	Planning -> RangesChosen -> Starting -> Launched -> Committed or Aborted
//
// Planning can end after any of the first three. A batch that the ledger has recorded keeps its decisions, and so has
// neither RangesChosen nor Starting. README.md lists the invariants that the simulation checks.
package timing
