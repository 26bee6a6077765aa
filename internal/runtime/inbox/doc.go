// Package inbox keeps the input of sources that cannot reread it, and serves it to the engine as emitters.
//
// A receiver.Receiver writes transactions to an Inbox, which is a log of numbered segments. A segment has records of
// any of the server's tables. Each table is a source with one partition, whose offsets number its records. The identity
// of a range names the segments that hold them, so any process with the store can read it again.
//
// A segment reaches the store no later than the ledger entry of the batch that reads it, and usually in the same write.
// The segments of a large transaction, or of a table's copy, are written ahead, so that they need no memory. The store
// trims segments with the ledger.
//
// A batch ends only at a consistent checkpoint, for all tables at once. So a transaction is applied by one batch
// however large it is, and so are the copies of tables, with the changes that bring them to one point in time. That
// batch spills to disk if necessary. No batch runs while a table waits for its first copy.
//
// Later copies are made in the background, by a fork of the receiver that writes to a scratch file (fork.go, spool.go):
//
//   - A resync (resync.go) compares the copy with a suspended table (suspend.go), and logs only the differences.
//   - Verify (verify.go) makes the same comparison with a table that keeps changing, and only reports.
//   - Staged (staged.go) passes the copy of a new table or column to the fill of a reload.
//
// The records that clients post to a source have a simpler log of their own, with the same storage and trimming: see Posts.
package inbox
