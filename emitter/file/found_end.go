package file

import (
	"bytes"
	"encoding/json"
	"math"
	"os"
	"slices"
)

// The records that a file has when it is found may be in any order, and belong before those of later files.
// So do the records that it has when such a file is found. Records that are appended afterwards count as arriving at that
// time. This file finds the boundary between the two.

// unknownEnd is partition.foundEnd until the boundary has been read.
const unknownEnd = math.MaxInt64

// noteRead sets foundEnd if a worker has read all that the file had when it was found. That does not include a last
// line without its line end, until the line is complete or checkFile takes it or stops waiting for it.
func (f *partition) noteRead() {
	c := f.cut
	if f.foundBytes < 0 && c.info != nil {
		f.foundBytes = c.info.Size()
	}
	isPlain := !c.complete && c.form.encoding == "" // otherwise c.pos does not count the bytes of the file
	// A worker may report an end that it saw before extendFoundEnds moved the boundary.
	isAtEnd := f.ended && f.waits == forNothing && c.info.Size() >= f.foundBytes
	if isPlain && c.pos >= f.foundBytes || isAtEnd {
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

// extendFoundEnds moves the boundary of each file before a new one to the file's present end. The file may have been
// found while it was being copied, or its last line may still wait for a line end. The caller holds e.mu.
func (e *Emitter) extendFoundEnds(infos map[string]os.FileInfo) {
	isBeforeNew := false
	for _, f := range slices.Backward(e.inSequence(slices.Concat(e.order, e.offered()))) {
		isBeforeNew = isBeforeNew || !f.admitted
		info := infos[f.path]
		if !isBeforeNew || !f.admitted || info == nil || f.info == nil || f.complete || f.failed != nil {
			continue
		}
		f.followed = true
		if !unchanged(info, f.info) {
			f.quiet = 0
		} else if f.exhausted() {
			continue
		}
		f.foundBytes = info.Size()
		f.foundEnd = unknownEnd
		f.grownTo = info.Size()
		f.waited = 0
		e.wake(f)
	}
}

// awaitsLastLine reports whether a later file waits for a last line that may lack nothing but its line end, as in many
// exports. Passing that line would apply it over newer rows. Rotated logs are left alone, because each has its
// own writer, which may be in the middle of a line.
func (e *Emitter) awaitsLastLine(f *partition) bool {
	return f.followed && !e.rotates() && f.foundEnd == unknownEnd && f.waits == forEnd && !f.isCutOff
}

// endsWithinJSON reports whether the incomplete record at the end of the file is only a part of a JSON value.
func (c *cutter) endsWithinJSON() bool {
	return c.content.JSON && c.waits == forEnd && !json.Valid(bytes.TrimPrefix(c.have, byteOrderMark))
}
