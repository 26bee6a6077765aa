// Package remedies follows the remedies of failures whose cause cannot be undone: input or a destination is lost, often
// while a batch is recorded. Each test runs the commands that the errors print, until the pipeline continues.
//
// The files kept_* test batches whose retry differs from what their sinks have, and the command keep-output.
package remedies
