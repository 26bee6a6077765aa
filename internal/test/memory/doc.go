// Package memory tests that batches which are much larger than the memory limit commit within it. Each case runs the
// command in a process whose address space is capped. A full run has a million rows or more in each batch.
//
// It also tests that the positions of deleted input files leave memory.
package memory
