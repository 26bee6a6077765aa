// Package successors tests that edited views and sinks in SQL keep the rows of streams whose input is gone. Each test
// deletes its input files as soon as they have been read.
package successors
