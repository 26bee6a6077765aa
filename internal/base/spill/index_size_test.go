package spill

import (
	"bytes"
	"slices"
	"testing"

	"github.com/tridentd/tridentd/batch"
)

const indexLimit = 2 << 20

func TestTheIndexesOfRunsAreBounded(t *testing.T) {
	space, _ := sparseSpace(t)
	write := func() *Run { // its index takes a quarter of the limit
		w := space.NewWriter()
		for part := range indexLimit / 64 {
			w.Add(part, Entry{Key: []byte("k")})
		}
		return w.Flush()
	}
	for range 10 {
		r := write()
		Free(r, r)
	}
	for range 4 {
		write()
	}
	if err := space.Err(); err != nil {
		t.Fatalf("within the limit: %v", err)
	}
	write()
	if err := space.Err(); batch.CodeOf(err) != batch.CodeBatchTooLarge {
		t.Errorf("beyond the limit: %v", err)
	}
}

func TestLongKeysCountTowardsTheIndex(t *testing.T) {
	space, _ := sparseSpace(t)
	prefix := make([]byte, indexLimit/16)
	w := space.NewIndexedWriter()
	for last := range byte(20) {
		w.Add(0, Entry{Key: append(prefix, last)})
	}
	w.Flush()
	if err := space.Err(); batch.CodeOf(err) != batch.CodeBatchTooLarge {
		t.Errorf("beyond the limit: %v", err)
	}
}

func TestASortOfSeveralLevelsLeavesNoIndex(t *testing.T) {
	space, _ := sparseSpace(t)
	w := space.NewWriter()
	for i := range 20_000 {
		w.Add(0, Entry{Key: numberedKey(20_000 - i)})
	}
	unsorted := w.Flush()
	sorted, _ := space.SortPart([]*Run{unsorted}, 0)
	for _, r := range sorted {
		mustBeWhole(t, r)
	}
	Free(append(sorted, unsorted)...)
	if left := space.indexBytes.Load(); left != 0 {
		t.Errorf("%d bytes are still counted", left)
	}
}

func TestCursorsFreeTheirOwnRuns(t *testing.T) {
	const entries = 20_000
	space, _ := sparseSpace(t)
	sorter := space.NewSorter()
	for i := range entries {
		sorter.Add(0, Entry{Key: numberedKey(entries - i)})
	}
	mustLeave := func(c *Cursor, want int64) {
		t.Helper()
		var keys [][]byte
		for c.Next() {
			keys = append(keys, c.Key)
		}
		if c.Err() != nil || len(keys) != entries || !slices.IsSortedFunc(keys, bytes.Compare) {
			t.Fatalf("got %d keys, want %d in order: %v", len(keys), entries, c.Err())
		}
		if left := space.indexBytes.Load(); left != want {
			t.Errorf("%d bytes are counted, want %d", left, want)
		}
	}
	runs := sorter.Runs()
	ofSorter := space.indexBytes.Load()
	mustLeave(space.Sorted(runs, 0), ofSorter)
	mustLeave(sorter.Drain(), 0)
}
