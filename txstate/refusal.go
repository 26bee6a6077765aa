package txstate

import "github.com/tridentd/tridentd/batch"

// Refusal is a row of a batch that a sink's or an external state's database did not accept. It is an input of the
// batch, like its ranges: a rerun of the batch rejects the row without contacting the database.
type Refusal struct {
	// Sink and State name the destination. Exactly one is set.
	Sink, State string
	Cause       string

	// Task, Index and Digest identify a record of a sink. Task is the source partition, or the name and shard of a later
	// stage. Index counts that task's records for the sink from 0, including refused ones. Digest covers the record's key
	// and value.
	Task   batch.Partition
	Index  int64
	Digest uint64

	// Key and Value are the row of a state, as JSON objects. Value is empty if the deletion of the row was refused.
	Key, Value string
}
