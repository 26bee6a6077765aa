// Package deliver sends the output of recorded batches to sinks and to the tables of external states, exactly once.
//
// At a start, [Targets] claims each target and compares its progress with the local store. For each batch, it skips the
// targets that already hold it, prepares all others, then commits them one by one. Those that share a connection to a
// database commit together. The caller writes the store last.
//
// In a cluster, a [Slot] delivers its part of the sinks that ask for that, after the batch has committed.
package deliver
