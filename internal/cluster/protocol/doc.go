// Package protocol is the batch protocol of a cluster, as two pure state machines: [Master] and [Slot]. They read no
// clock, start no goroutine and do no I/O, so the same code runs in production and in a seeded simulation.
//
// The coordinator decides which batch runs when, as in a single process. This package takes one attempt of a batch, a
// [Run], through the slots:
//
//  1. The master sends a [Call] to each slot that has work in a step, and waits for every [Reply].
//  2. While a slot executes a call, it sends a [Frame] to each slot for which it has data. Its reply names the
//     recipients, and their next calls name the frames to wait for.
//  3. In the last step every slot appends its write sets to its journal, and replies once they are durable.
//  4. The master commits the ledger entry. That is the decision, and the entry's txid and attempt name the write sets.
//  5. A [Decision] tells the slots, which apply the named write sets.
//
// If the batch has output that the slots deliver, the last step is an [Offer]. Each slot has its targets prepare its part,
// and appends that with its write sets. After the decision it delivers the part, and only then applies the write sets.
//
// A change of the pipeline is a run too. In its only step, the slots prepare the rows that it writes.
//
// The machines see whole frames and replies. A [Courier] in front of each carries the large ones in pieces.
//
// Messages may be delayed, reordered and duplicated. A process that may have lost one starts over: a slot under a new
// epoch, the master with new runs.
//
// # Safety
//
//   - A run names one epoch for each slot, and an owner executes each step of a run at most once. All slots therefore
//     see the same frames. A new epoch of any slot fails the runs that are not fully prepared.
//   - Run, step and sender thus identify a body, so the pieces of two bodies cannot mix. A machine gets a body only when
//     all its pieces are stored, in their order.
//   - Journals are fenced, so a new owner finds every write set whose preparation was reported.
//   - A slot prepares runs in the order in which they began, and ignores masters older than the newest that it has
//     obeyed. A write set is thus replaced only when it can never commit.
//   - A slot's store holds committed write sets only.
//   - Neither a slot's store nor a restore passes a batch whose output is undelivered. Journals are trimmed only up to the
//     store, so a new owner finds that output. The target's marker and epoch keep it from arriving twice.
package protocol
