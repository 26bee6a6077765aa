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
	// StepBytes is what a scan pays for each obsolete entry.
	StepBytes = 8
	// CompactionBytes is the fixed cost of a compaction: a flush, new files, and their syncs.
	CompactionBytes = 1 << 20
)

// expectedScans is how many scans are assumed to step over a tombstone. Tombstones take almost no space, so a queue could
// otherwise pile up millions for its next reader.
const expectedScans = 8

// Layout has the settings of a store that decide the shape of its tables.
type Layout struct {
	Commit         []byte // a key before the ledger's entries that each commit writes
	LastEntry      []byte // no entry of the ledger has a greater key
	FirstRow       []byte // no row of a state has a smaller key
	BaseLevelBytes int64  // Pebble's LBaseMaxBytes
	MaxLevel0      int    // Pebble's L0CompactionFileThreshold
	MaxDepth       int64  // the number of sublevels at which Pebble compacts level 0
}

// rows returns the keys of all states. The ledger precedes them, in tables of its own.
func (l Layout) rows() span { return span{l.FirstRow, []byte{0xff}} }

// hasNoRows reports whether reads of states skip a table by its bounds.
func (l Layout) hasNoRows(t pebble.SSTableInfo) bool {
	return bytes.Compare(t.Largest.UserKey, l.FirstRow) < 0
}

// shape says what compacting the rows of level 0 into the level below it would cost, and what it would save.
type shape struct {
	size     int64 // the size of all tables
	rowBytes int64 // the size of those with rows
	cost     int64
	// excess is the number of SSTable lookups that the compaction would save each read.
	excess int64
	// expected estimates what future reads will waste without the compaction. It assumes one more read for each row in
	// level 0, at the depth at which the row was written, and expectedScans over each tombstone. It uses no
	// counters, so it also covers what earlier processes have written.
	expected int64
	// tombstones is the part of expected that is due to tombstones.
	tombstones int64
}

// shapeOf computes the shape of Pebble's tables, which are given by level.
func shapeOf(levels [][]pebble.SSTableInfo, layout Layout) shape {
	var s shape
	for _, level := range levels {
		s.size += sizeOfLevel(level)
		rows, _ := layout.rows().tablesIn(level)
		s.rowBytes += rows
	}
	base := baseLevel(levels, layout)
	upper, covered := layout.rows().closureIn(levels[0])
	lower, _ := covered.tablesIn(base)
	s.cost = CompactionBytes + upper + lower + ledgerShare(levels[0], base, layout)
	bottom := min(lower, 1)                // the depth of a table that overlaps no older one in level 0
	if len(levels[0]) > layout.MaxLevel0 { // Pebble compacts it anyway
		return s
	}

	tables := slices.DeleteFunc(slices.Clone(levels[0]), layout.hasNoRows)
	slices.SortFunc(tables, func(a, b pebble.SSTableInfo) int { return cmp.Compare(a.LargestSeqNum, b.LargestSeqNum) })
	depths := make([]int64, len(tables))
	for i := range tables {
		depths[i] = bottom
		for older := range i {
			if spanOf(&tables[older]).overlaps(spanOf(&tables[i])) {
				depths[i] = max(depths[i], depths[older]+1)
			}
		}
		s.excess = max(s.excess, depths[i])
		s.expected += depths[i] * int64(tables[i].Size)
		s.tombstones += expectedScans * StepBytes * int64(tables[i].TableStats.NumDeletions) // 0 until Pebble has loaded it
	}
	s.expected += s.tombstones
	return s
}

func sizeOfLevel(tables []pebble.SSTableInfo) (size int64) {
	for i := range tables {
		size += int64(tables[i].Size)
	}
	return size
}

// baseLevel returns the tables of the level into which level 0 is compacted.
func baseLevel(levels [][]pebble.SSTableInfo, layout Layout) []pebble.SSTableInfo {
	for _, level := range levels[1:] {
		switch size := sizeOfLevel(level); {
		case size > layout.BaseLevelBytes: // Pebble starts a new level above it
			return nil
		case size > 0:
			return level
		}
	}
	return nil
}

// ledgerShare returns what the flush before a compaction costs later. It adds a sublevel of the ledger's tables, and
// for every Layout.MaxDepth of those, Pebble rewrites the tables of the base level that they overlap.
func ledgerShare(level0, base []pebble.SSTableInfo, layout Layout) int64 {
	flushed := span{layout.Commit, layout.LastEntry}
	_, covered := flushed.closureIn(level0)
	size, _ := span{covered.first, flushed.last}.tablesIn(base)
	return size / layout.MaxDepth
}

// costThroughLevels returns the cost of compacting some rows from the memtable to the last level. Tables of level 0
// usually cover all states, so the first step is priced as for all rows.
func costThroughLevels(levels [][]pebble.SSTableInfo, rows span, layout Layout) int64 {
	cost := shapeOf(levels, layout).cost
	inBase := baseLevel(levels, layout) != nil
	var above int64 // the size of the tables that are merged into the next level
	_, covered := rows.closureIn(levels[0])
	for _, level := range levels[1:] {
		if len(level) == 0 {
			continue
		}
		if !inBase {
			overlapped, _ := covered.tablesIn(level)
			cost += above + overlapped
		}
		inBase = false
		above, covered = rows.tablesIn(level)
	}
	return cost
}
