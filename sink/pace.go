package sink

import "time"

// Pace says how often a sink's destination gets a commit. If Every is 0, it gets one for each batch with output.
//
// The output of a paced sink waits in the pipeline's store, which it enters together with its batch. A release passes
// all output that waits to the sink as one Output, whose Txid and Chain are those of the last batch in it. That happens
// when one of the limits is reached, and when a run ends or stops gracefully. Batches continue meanwhile.
//
// A paced sink cannot refuse single records, because their batches have already committed. Its target must reject
// them when it encodes them. If a release fails, its rows stay in the store.
type Pace struct {
	// Every is how long the oldest rows wait, even if no more arrive.
	Every time.Duration
	// Bytes is the size of the waiting keys and values at which they are released earlier. 0 means DefaultPaceBytes.
	Bytes int64
	// Layout identifies how the sink interprets its records, such as by their columns and types. A run stops if rows
	// wait that were stored under another layout.
	Layout string
}

// The defaults of a sink that is paced.
const (
	DefaultPaceEvery = time.Minute
	DefaultPaceBytes = 128 << 20
)

// Paced is a Sink that may have a Pace. It should be a Streamer, because it otherwise gets each release in memory.
type Paced interface {
	// Pace does no I/O. A run reads its limits after Progress, while the check of an edit reads its Layout from a sink
	// that has only been opened. The limits do not apply to dead letters, or if the slots of a cluster deliver the output.
	Pace() Pace
}
