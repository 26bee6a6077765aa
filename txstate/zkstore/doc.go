// Package zkstore keeps a pipeline's record and lock in ZooKeeper, below <path>/<id>. The record holds the committed
// txid and every partition's position as JSON. It is a txstate.Recorder, which is called only after a commit has been
// synced, so it never leads the store. README.md describes the znodes and the order of writes.
//
// This package is part of tridentd's implementation, not of its supported API (docs/reference/compatibility.md).
// Configure ZooKeeper with package connect/zookeeper.
//
// A write contains only what has changed, and is conditional on the version of each znode. All znodes are read and
// judged before the first write, in each new session, and after a conflict or a write of unknown outcome. Missing, older
// or unreadable znodes are rewritten. Those of a later run, another history or another pipeline stop the run.
//
// One goroutine makes all requests of a run, in rounds: read if necessary, judge, write the difference. Advance and
// Begun only wake it. Record.work is held for a whole round, and Record.mu never during a request.
package zkstore
