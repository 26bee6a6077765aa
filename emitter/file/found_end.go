package file

import "math"

// The records that a file has when it is found may be in any order, and belong before those of files with later names.
// Records that are appended afterwards count as arriving at that time. This file finds the boundary between the two.

// unknownEnd is partition.foundEnd until the boundary has been read.
const unknownEnd = math.MaxInt64

// noteRead sets foundEnd if a worker has read all that the file had when it was found. That does not include a last
// line without its line end, until the line is complete or checkFile stops waiting for it.
func (f *partition) noteRead() {
	c := f.cut
	if f.foundBytes < 0 && c.info != nil {
		f.foundBytes = c.info.Size()
	}
	isPlain := !c.complete && c.form.encoding == "" // otherwise c.pos does not count the bytes of the file
	if isPlain && c.pos >= f.foundBytes || f.ended && f.waits == forNothing {
		f.settleFoundEnd()
	}
}

// settleFoundEnd puts the boundary after the records that have been read, unless it is known. It reports whether it has.
func (f *partition) settleFoundEnd() bool {
	if f.foundEnd != unknownEnd {
		return false
	}
	f.foundEnd = f.next
	return true
}
