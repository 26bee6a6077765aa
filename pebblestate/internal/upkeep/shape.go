package upkeep

import (
	"bytes"
	"cmp"
	"slices"

	"github.com/cockroachdb/pebble/v2"
)

// Costs are in bytes of tables that a compaction rewrites.
const (
	// ProbeBytes is what a read pays for each further table that it must consult.
	ProbeBytes = 20
	// CompactionBytes is the fixed cost of a compaction: a flush, new files, and their syncs.
	CompactionBytes = 1 << 20
)

// Layout has the settings of a store that decide the shape of its tables.
type Layout struct {
	FirstRow       []byte // no row of a state has a smaller key
	BaseLevelBytes int64  // Pebble's LBaseMaxBytes
	MaxLevel0      int    // Pebble's L0CompactionFileThreshold
}

// shape says what compacting level 0 into the level below it would cost, and what it would save.
type shape struct {
	size int64 // the size of all tables
	cost int64
	// excess is the number of SSTable lookups that the compaction would save each read.
	excess int64
	// expected estimates what future reads will waste without the compaction. It assumes one more read for each row in
	// level 0, at the depth at which the row was written. It uses no counters, so it also covers what earlier processes
	// have written.
	expected int64
}

// shapeOf computes the shape of Pebble's tables, which are given by level.
func shapeOf(levels [][]pebble.SSTableInfo, layout Layout) shape {
	s := shape{cost: CompactionBytes + sizeOfLevel(levels[0])}
	var base int64
	for _, level := range levels {
		s.size += sizeOfLevel(level)
	}
	for _, level := range levels[1:] {
		base = cmp.Or(base, sizeOfLevel(level))
	}
	var bottom int64 // the depth of a table that overlaps no older one in level 0
	// Above a level that has outgrown BaseLevelBytes, Pebble starts a new one.
	if base > 0 && base <= layout.BaseLevelBytes {
		s.cost, bottom = s.cost+base, 1
	}
	if len(levels[0]) > layout.MaxLevel0 { // Pebble compacts it anyway
		return s
	}

	// Each start leaves a small table without rows, which reads of states skip by its bounds.
	tables := slices.DeleteFunc(slices.Clone(levels[0]), func(t pebble.SSTableInfo) bool {
		return bytes.Compare(t.Largest.UserKey, layout.FirstRow) < 0
	})
	slices.SortFunc(tables, func(a, b pebble.SSTableInfo) int { return cmp.Compare(a.LargestSeqNum, b.LargestSeqNum) })
	depths := make([]int64, len(tables))
	for i := range tables {
		depths[i] = bottom
		for older := range i {
			if overlap(&tables[older].TableInfo, &tables[i].TableInfo) {
				depths[i] = max(depths[i], depths[older]+1)
			}
		}
		s.excess = max(s.excess, depths[i])
		s.expected += depths[i] * int64(tables[i].Size)
	}
	return s
}

func sizeOfLevel(tables []pebble.SSTableInfo) (size int64) {
	for i := range tables {
		size += int64(tables[i].Size)
	}
	return size
}

func overlap(a, b *pebble.TableInfo) bool {
	return bytes.Compare(a.Smallest.UserKey, b.Largest.UserKey) <= 0 &&
		bytes.Compare(b.Smallest.UserKey, a.Largest.UserKey) <= 0
}
