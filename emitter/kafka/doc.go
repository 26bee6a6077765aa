// Package kafka reads Kafka topics as an emitter.Emitter. Every planned offset range can be reread exactly, or the read
// fails and reports the missing offsets. The emitter never resets an offset automatically: not at startup, not after an
// error, and not when a topic was deleted and recreated.
//
// # Positions
//
// A consumer's last record does not determine its position, because transaction markers, aborted records and compacted
// records are invisible. Ranges are therefore based on the offsets of the record batches that the broker sends, and may
// span offsets without records. No range goes beyond the last stable offset (read_committed).
//
// A position carries the topic id and the leader epoch of the last record below it. Both are validated when the emitter
// opens, and the epoch again whenever the partition's leader changes: each fetch names the leader epoch that the
// position was validated against, and the broker rejects any other.
//
// # Duties of the caller
//
// The contract of emitter.Emitter applies. In short, the caller makes the results of Open and Discovered durable before
// it calls Admit, plans one batch at a time, and calls Ack to release memory. Read may be called concurrently.
//
// # Implementation
//
// The kgo client is only a transport (ADR 0019). One goroutine per broker (fetcher) validates positions and fills the
// partitions' buffers, with one request in a fetch session for all partitions that have room (budget). Buffers hold
// record batches, decompressed but not decoded. Read decodes the records into reused memory, in the goroutine that
// processes them. Ranges that are no longer buffered are refetched over a separate connection, because a broker answers
// a connection's requests in order and a waiting fetch would delay them.
//
// In a cluster (emitter.Distributed), the master's fetchers only probe the partitions and keep an outline of them
// instead of their records, and the workers fetch each range when it is read. Both use the partitions' leaders.
//
// Lock order: Emitter.mu, then partition.mu. Neither is held during a request.
package kafka
