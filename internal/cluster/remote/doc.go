// Package remote computes batches on the slots of a cluster.
//
// On the master, a [Dispatcher] gives each job a compute.Runner that turns its stages into calls. On each worker, a
// [Slot] executes these calls on its compute.Share of the batch, and encodes the deltas for other slots as frames.
// Package cluster carries the calls, replies and frames.
package remote
