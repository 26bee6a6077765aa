// Package replay runs the batches of a ledger again, in a separate store. [Verify] compares the results with the
// recorded ones, [Fill] computes the states of a changed pipeline for a migration, and [Input], [Writes] and [Trace]
// show what batches have read and written. [Rebuild] computes states as of an earlier txid, also across [Edits].
//
// The public package replay wraps these functions for an engine.Pipeline, and documents them for users. The types that
// it converts or exposes are supported API.
package replay
