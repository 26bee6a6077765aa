// Package remedies follows the remedies of failures whose cause cannot be undone: input or a destination is lost, often
// while a batch is recorded. Each test runs the commands that the errors print, until the pipeline continues.
package remedies
