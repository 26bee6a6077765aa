package upkeep

import (
	"bytes"

	"github.com/cockroachdb/pebble/v2"
)

// span is a range of keys that includes both ends.
type span struct{ first, last []byte }

func spanOf(t *pebble.SSTableInfo) span { return span{t.Smallest.UserKey, t.Largest.UserKey} }

func (s span) overlaps(other span) bool {
	return bytes.Compare(s.first, other.last) <= 0 && bytes.Compare(other.first, s.last) <= 0
}

func (s span) union(other span) span {
	if bytes.Compare(other.first, s.first) < 0 {
		s.first = other.first
	}
	if bytes.Compare(other.last, s.last) > 0 {
		s.last = other.last
	}
	return s
}

// tablesIn returns the size of the tables of a level that overlap s, and s extended to cover them.
func (s span) tablesIn(level []pebble.SSTableInfo) (size int64, covered span) {
	covered = s
	for i := range level {
		if table := spanOf(&level[i]); s.overlaps(table) {
			size += int64(level[i].Size)
			covered = covered.union(table)
		}
	}
	return size, covered
}

// closureIn is tablesIn for level 0, where a compaction must also take the tables that overlap those that it takes.
func (s span) closureIn(level []pebble.SSTableInfo) (size int64, covered span) {
	for {
		grown, wider := s.tablesIn(level)
		if grown == size {
			return size, wider
		}
		size = grown
		s = wider
	}
}
