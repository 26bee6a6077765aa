package file

import (
	"cmp"
	"os"
	"slices"
	"sort"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/emitter"
)

// partition is one file, or one generation of a rotated log. Emitter.mu guards its fields, except that cut belongs to
// a worker while busy is set.
type partition struct {
	id batch.Partition
	location

	admitted bool
	archived bool  // its position is in the archive, so it can be forgotten while it is unlisted
	acked    int64 // the records before this offset have committed
	ackedAt  time.Time
	planned  int64 // where the last range ended
	counted  int64 // the number of records at the last count, or -1

	// blocks hold the records from the oldest that has not committed up to next, without a gap.
	blocks   []*block
	next     int64 // the first record that has not been read yet
	from     int64 // the workers skip the records before this offset; see goBack
	ahead    int64 // the bytes of blocks after planned
	inFlight int64 // the bytes of blocks before planned

	foundBytes int64 // the size of the file when it was first read in this run, or -1
	foundEnd   int64 // see emitter.Status.FoundEnd

	job     jobFacts
	columns []string // of a Parquet or Avro file when it was found; nil if they are unknown

	form *identity   // how the file is read; nil until that is final
	mark fingerprint // of the file up to its last record that was read; zero if there is none

	resumed *cutter // a copy of cut at the run's first position, where counting can start; may be nil

	cut    *cutter
	busy   bool
	open   bool // it is in Emitter.opened
	queued bool // it is in Emitter.queue

	// These fields describe what a worker last found at the end of the file.
	ended    bool
	drained  bool        // no record has been read since the end was reached
	info     os.FileInfo // the file that the worker opened
	complete bool        // see stream.complete
	writing  os.FileInfo // the last poll's result for a complete file that is being rewritten
	waits    wait
	isCutOff bool   // the incomplete record is certainly unfinished; set only if the order of the files matters
	end      ending // what to do about an incomplete record
	waited   int    // polls since the last record
	quiet    int    // polls since the last change
	active   bool   // it is new, or was reported to have grown, and has not been quiet since; see Emitter.isFinal
	grownTo  int64  // the size that a notification or a listing found while the file was being read

	failed   error       // a permanent error at next
	trouble  error       // a transient error; reading is retried after the next poll
	stalled  error       // an open quote has kept further records back for some time
	unseen   error       // why the last poll could not tell whether the file has changed
	gone     bool        // the file does not exist any more
	lost     bool        // the content of a rotated log is no longer at path
	hasGrown bool        // the file is known to have bytes that no worker has read
	reported bool        // a warning has said that the generation cannot be found
	found    os.FileInfo // of the file in which the poller found the content of a rotated log

	// wasReadToEnd says that an earlier run has read the object to its end.
	wasReadToEnd bool

	// unfinishedAtStart says that bytes were known to follow the position at which this run began.
	unfinishedAtStart bool

	// These fields link the files of a sequence, in which a file is planned only after those before it.
	prev  *partition
	leads bool // a later file waits for this one
	// precedes says that the next file waits only for the records below foundEnd. Each of the two holds the watermark.
	precedes bool
	through  bool // this file and those before it are planned as far as the next one waits for
	// followed says that a file which must be applied after this one has been found.
	followed       bool
	waitsForCommit bool  // its name is lower than that of prev, so the two cannot be in one batch
	dormant        bool  // see emitter.Status.Dormant
	turn           int   // its index in Emitter.sequence
	rank           *rank // see Emitter.rankOf
}

// low returns the lowest offset that can be planned without reading the file again.
func (f *partition) low() int64 {
	if len(f.blocks) > 0 {
		return max(f.blocks[0].base, f.from)
	}
	return max(f.next, f.from)
}

// isUnlisted reports whether the file is gone, and the partition is kept only for its position.
func (f *partition) isUnlisted() bool { return f.gone && !f.admitted }

// readable reports whether a worker may find records in the file.
func (f *partition) readable() bool {
	return f.admitted && !f.ended && !f.lost && f.failed == nil && f.trouble == nil
}

// isAwaited reports whether a later file waits for this one to be read.
func (f *partition) isAwaited() bool { return f.leads || f.precedes && f.planned < f.foundEnd }

// exhausted reports whether everything in the file has been planned.
func (f *partition) exhausted() bool {
	return f.ended && f.failed == nil && f.waits == forNothing && f.planned >= f.next
}

// at returns the index of the block that holds record n, or len(f.blocks).
func (f *partition) at(n int64) int {
	return sort.Search(len(f.blocks), func(i int) bool { return f.blocks[i].next() > n })
}

// measure updates ahead and inFlight.
func (f *partition) measure() {
	f.ahead, f.inFlight = 0, 0
	if len(f.blocks) == 0 {
		return
	}
	last := f.blocks[len(f.blocks)-1]
	end := last.before.pos + int64(len(last.raw))
	if i := f.at(f.planned); i < len(f.blocks) {
		b := f.blocks[i]
		f.ahead = end - b.before.pos
		if n := f.planned - b.base; n > 0 {
			f.ahead -= int64(b.records[n-1].next)
		}
	}
	f.inFlight = end - f.blocks[0].before.pos - f.ahead
}

// plan returns the longest range that starts at offset from, has been read ahead, and is within limit.
func (f *partition) plan(from int64, limit emitter.Limit) (batch.Range, bool) {
	n, bytes := from, int64(0)
	fits := func(records, size int64) bool {
		return (limit.Records <= 0 || n-from+records <= limit.Records) && (limit.Bytes <= 0 || bytes+size <= limit.Bytes)
	}
	var last *block
	for _, b := range f.blocks[f.at(from):] {
		if n == b.base && fits(int64(len(b.records)), b.values) {
			n = b.next()
			bytes = bytes + b.values
			last = b
			continue
		}
		for ; n < b.next(); n++ {
			s := b.records[n-b.base]
			size := int64(s.end - s.start)
			// A single record may be larger than the limit of bytes.
			if n > from && !fits(1, size) {
				break
			}
			bytes, last = bytes+size, b
		}
		if n < b.next() {
			break
		}
	}
	if n == from {
		return batch.Range{}, false
	}
	id := last.identity(n)
	id.job = f.job
	id.more = f.hasRecordFrom(n)
	id.isEnd = id.version != "" && f.ended && n == f.next
	return batch.Range{Partition: f.id, Start: from, End: n, Identity: id.String(), LeaderEpoch: batch.NoEpoch}, true
}

// hasRecordFrom reports whether the file is known to have a record at offset n or later. f.blocks must not be empty.
func (f *partition) hasRecordFrom(n int64) bool {
	isRecord := func(s span) bool { return s.start != s.next }
	for _, b := range f.blocks[f.at(n):] {
		if slices.ContainsFunc(b.records[max(n-b.base, 0):], isRecord) {
			return true
		}
	}
	return f.blocks[len(f.blocks)-1].isFollowed
}

// held returns the blocks that hold [start, end), or nil if they are not all there.
func (f *partition) held(start, end int64) []*block {
	i, j := f.at(start), f.at(end-1)
	if j == len(f.blocks) || f.blocks[i].base > start {
		return nil
	}
	return slices.Clone(f.blocks[i : j+1])
}

// ack releases the records below n.
func (f *partition) ack(n int64) {
	if n <= f.acked {
		return
	}
	f.acked = n
	i := f.at(n)
	for _, b := range f.blocks[:i] {
		b.recycle()
	}
	clear(f.blocks[:i])
	f.blocks = f.blocks[i:]
}

func (f *partition) status() emitter.Status {
	s := emitter.Status{Partition: f.id, End: -1, LogEnd: -1, Start: 0, Err: cmp.Or(f.failed, f.trouble, f.stalled, f.unseen)}
	s.FoundEnd = f.foundEnd
	s.Dormant = f.dormant
	if f.gone {
		s.Start = f.acked
	}
	switch {
	case f.failed != nil || f.stalled != nil:
		s.End = max(f.next+1, f.counted) // the record at the error exists, although it cannot be read
	case f.ended:
		s.End = f.next
		s.AtEnd = f.planned >= f.next && f.unseen == nil
	case f.counted >= 0:
		s.End = max(f.counted, f.next)
	}
	s.LogEnd = s.End
	return s
}
