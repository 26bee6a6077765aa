// Package replay verifies a pipeline's results against its ledger. It reruns the recorded batches in a separate store,
// with the same offset ranges, timestamps and seeds, and compares the results.
//
// For each batch it compares the input (the count and digest of each range), the changes to each state, the counts and
// the digest chain. At the end it compares every state's rows byte for byte. The first batch that differs is returned
// as a *Different. Input that can no longer be read as it was is an error that names the partition and range, with
// batch.CodeUnreplayable or a specific code such as batch.CodeFileChanged.
//
// The original store is only read, and no run may use it during the replay.
package replay
