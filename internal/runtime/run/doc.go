// Package run supervises one running pipeline. Package exec computes and commits batches; this package opens what they
// need, holds the pipeline's lock, runs the background jobs and shuts everything down in the right order.
// engine.Handle is its public facade.
//
// A run consists of terms. A term is the period in which the process has the store open and processes batches. Without
// a lock there is one term. With a lock each term lasts as long as its lease, and a standby waits for the next.
//
// Each type owns one part of the state:
//
//	type        lifetime  owns
//	Supervisor  run       the other parts, and the sequence of terms
//	Store       run       the open database, which is reopened after a failed write
//	progress    run       the last committed txid
//	health      run       the role, the current term and the reason why no batch runs
//	shutdown    run       the requests to stop
//	version     run       the current plan, which a reload replaces
//	reloads     run       the switch that waits for the term; package reconcile decides what to change
//	feed        run       the watchers of committed changes
//	readers     run       those who are notified when the store opens and closes
//	stateSizes  run       recent estimates of the states' disk space
//	trimmer     run       ledger retention
//	saver       run       scheduled savepoints
//	Metrics     run       the Prometheus collector
//	comparison  wait      whether a standby's pipeline could take over
//	term        term      the executor and the runner
//	mirrors     term      the external copies of the committed positions
//	commitGates term      the checks that a batch passes before it commits
//
// # Lock order
//
// Store.reopening is taken before reloadWork.mu, and both before Store.mu. The first is held while the database is
// closed and reopened, and readers never take it. The second is held while a reload migrates the store, so code that
// closes the store first cancels that migration. Most other mutexes are leaves, and are marked so where they are
// declared. While a leaf is held no other lock is taken, and neither the executor, the runner, a mirror nor a user's
// callback is called.
package run
