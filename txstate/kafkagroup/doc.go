// Package kafkagroup mirrors a source's committed offsets to a Kafka consumer group, where standard Kafka tools can see
// them. It is a txstate.Mirror. The group is never ahead of the state store, because the mirror receives a batch only
// after its commit has been synced. No failure of the group delays a batch or changes a result.
//
// This package is part of tridentd's implementation, not of its supported API (docs/reference/compatibility.md).
// Configure consumer groups with package connect/kafka.
//
// # What is written
//
// For each partition of one source: the next offset to be processed, the leader epoch of the last record below it, and
// metadata of less than 4096 bytes,
//
//	{"tridentd":1,"pipeline":"words","source":"lines","txid":12,"epoch":3}
//
// where txid is the batch that last advanced the partition (0 before the first) and epoch belongs to the pipeline
// leader that wrote it. One write is in flight at a time, at most one per Config.Interval, and the latest positions
// win. Unchanged offsets are rewritten every Config.Refresh, because brokers expire the offsets of groups without
// members.
//
// # Repairs
//
// A plain offset commit cannot be conditional. The mirror therefore reads the group at startup, after every failed
// write and every Config.Reread, and compares it with the store. It rewrites offsets that are missing or that an
// ordinary consumer has committed. It does not touch offsets written by a later batch of this pipeline, or by another
// running pipeline or source: it waits until the store has passed them or they are deleted from the group.
//
// # Under a lease
//
// If the pipeline runs under a lock, each round commits its offsets in a transaction (TxnOffsetCommit) of a dedicated
// producer, tridentd.mirror.<pipeline>.<source>. A leader claims that producer before it reads the group. This resolves
// hanging transactions and fences earlier leaders; see fence. Brokers reject a plain commit to a group with members,
// but not a transactional one, so the mirror checks for members before each write.
//
// # Implementation
//
// One goroutine makes all requests, in rounds: read if due, compare, write the differences. Committed only stores the
// positions and wakes that goroutine.
package kafkagroup
