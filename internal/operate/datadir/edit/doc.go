// Package edit writes the ledger entries that are not batches, to the store of a stopped pipeline: offset resets, imports
// and migrations. Package admin decides what to write. This package is separate because package engine needs it too.
package edit
