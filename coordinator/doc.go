// Package coordinator decides which batch runs when. It guarantees:
//
//   - Transaction ids are 1, 2, 3, … with no gap. Batches are planned one at a time and commit one group at a time,
//     both strictly in txid order. At most Config.MaxPending are in flight.
//   - Each attempt of a txid is greater, by (epoch, n), than all its earlier attempts, also across restarts. Events
//     about an older attempt are ignored.
//   - A batch keeps its seed over all its attempts. Once Record has been requested, it also keeps its ranges and its
//     timestamp: in this process and, once the record is durable, in every later one. A batch that is replanned gets a
//     new timestamp: the current time, but never earlier than that of the previous batch.
//   - With external participants, a commit is requested only when the batch's record is durable and the previous batch
//     has committed.
//   - A transient failure drops the batch and every later one in flight, and retries them after a backoff. A permanent
//     failure stops the run with its cause. Committed batches are not affected.
//
// Machine is a pure state machine: Step takes the time and one event and returns actions. It reads no clock, starts no
// goroutine, writes no log and never blocks, so the same machine runs in production (package runner), in scripts and in
// a seeded simulation (package coordtest).
//
// # The caller's duties
//
// Perform the actions of one Step in their order, and all of them before the next Step. Begin, Process, Record, Commit,
// Abort and Reopen are each answered by an event, at any later time and in any order:
//
//	Begin    Planned or Failed
//	Process  Processed or Failed
//	Record   Recorded or Failed
//	Commit   Committed, CommitUnknown, or Failed if it is certain that nothing was written
//	Abort    Aborted, once no call for its batches is still running
//	Reopen   Reopened or ReopenFailed
//
// A duplicate answer is harmless, and so is a missing answer for an aborted batch. Commit, Abort and Reopen must always
// be answered. SetTimer requests a Tick and replaces the previous timer. After Stopped there are no more actions.
//
// # A batch's phases
//
//	         Begin          Process           Record*         Commit
//	waiting ------> planning ------> processing ----> recording ----> committing ----> gone (Success)
//	   ^               |                 |                |               |
//	   +---------------+-----------------+----------------+---------------+  Failed, timed out, dropped
//
// (* with external participants.) Between calls, a batch waits in processed or recorded until the earlier batches have
// caught up. The batches in flight are a prefix of the txids above the last committed one. They may be followed by
// batches that wait for a retry, whose attempts, seed, recorded ranges and recorded timestamp are remembered.
package coordinator
