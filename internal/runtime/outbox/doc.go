// Package outbox keeps the output of a paced sink in the store until it is released (see sink.Pace).
//
// A batch's output enters the outbox with the batch's commit, so a destination never gets a batch that has not
// committed. A release passes the oldest batches to the sink as one output, and then deletes them. It needs no record of
// its own: after a crash, the progress in the destination shows which batches it has. Digests and replays know nothing
// of releases.
//
// A batch is stored as parts (pebblestate.OutboxPart). A *chunk* is a sequence of records (plan.AppendRecord),
// compressed with S2. Parts 1 to n are chunks. Part 0 has these fields:
//
//	byte     version, 1
//	uvarint  the txid of the sink's previous output, and u64 its chain
//	u64      the chain with this output
//	u64      xxhash64 of sink.Pace.Layout
//	varint   the batch's time, in milliseconds since 1970
//	varint   the number of records, and varint their size
//	uvarint  n
//	rest     the last chunk
package outbox
