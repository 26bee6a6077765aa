package pebblestate

import (
	"bytes"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/index"
	"github.com/tridentd/tridentd/state"
)

// weights commits changes to the weights of numbered rows, and remembers what they should be.
type weights struct {
	t    *testing.T
	db   *DB
	txid batch.Txid
	want []int64
}

func newWeights(t *testing.T, rows int) *weights {
	t.Helper()
	o := testOptions(vfs.NewMem())
	o.Shards, o.merge = 1, nil
	w := &weights{t: t, db: mustOpen(t, o), want: make([]int64, rows)}
	t.Cleanup(func() { mustClose(t, w.db) })
	return w
}

func indexKey(row int) []byte { return []byte{state.IndexMark, 0, 0, 0, byte(row >> 8), byte(row)} }

// set commits the weights that f returns, and flushes them so that they cannot cancel out in the memtable.
func (w *weights) set(f func(row int) int64) {
	var writes []state.Write
	for row, was := range w.want {
		w.want[row] = f(row)
		switch w.want[row] {
		case was:
		case 0:
			writes = append(writes, state.Write{Op: state.Delete, Key: indexKey(row)})
		default:
			writes = append(writes, state.Write{Op: state.Merge, Key: indexKey(row), Value: index.AppendWeight(nil, w.want[row]-was)})
		}
	}
	w.txid++
	mustCommit(w.t, w.db, commitOf(w.txid, setOf("s", 1, writes...)))
	if err := pebbleOf(w.db).Flush(); err != nil {
		w.t.Fatal(err)
	}
}

// read compares the rows from one on with want, and returns over how many of Pebble's entries it has stepped.
func (w *weights) read(snap *Snapshot, want []int64, first int) (steps int) {
	c := snap.Cursor("s")
	defer c.Close() //nolint:errcheck // it only reads
	from := indexKey(first)
	for row := first; row <= len(want); row++ {
		if row < len(want) && want[row] == 0 {
			continue
		}
		key, value, err := c.Seek(0, from)
		if row == len(want) && key == nil && err == nil {
			break
		}
		if err != nil || !bytes.Equal(key, indexKey(row)) || index.Weight(value) != want[row] {
			w.t.Fatalf("txid %d: found %x with weight %d, want row %d: %v", snap.Txid(), key, index.Weight(value), row, err)
		}
		from = append(bytes.Clone(key), 0)
	}
	return iteratorOf(c).Stats().ForwardStepCount[pebble.InternalIterCall]
}

// readBack is read in descending order, for the rows before end.
func (w *weights) readBack(snap *Snapshot, want []int64, end int) (steps int) {
	c := snap.Cursor("s")
	defer c.Close() //nolint:errcheck // it only reads
	to := indexKey(end)
	for row := end - 1; row >= -1; row-- {
		if row >= 0 && want[row] == 0 {
			continue
		}
		key, value, err := c.SeekBefore(0, to)
		if row < 0 && key == nil && err == nil {
			break
		}
		if err != nil || !bytes.Equal(key, indexKey(row)) || index.Weight(value) != want[row] {
			w.t.Fatalf("txid %d: found %x with weight %d, want row %d: %v", snap.Txid(), key, index.Weight(value), row, err)
		}
		to = bytes.Clone(key)
	}
	return iteratorOf(c).Stats().ReverseStepCount[pebble.InternalIterCall]
}

func (w *weights) snapshot() *Snapshot {
	snap, err := w.db.Snapshot()
	if err != nil {
		w.t.Fatal(err)
	}
	w.t.Cleanup(func() { _ = snap.Close() })
	return snap
}

func TestGapsHideNoRow(t *testing.T) {
	w, rng := newWeights(t, 2000), rand.New(rand.NewPCG(1, 2))
	w.set(func(int) int64 { return 1 })
	hadGaps := false
	for range 40 {
		old, wasWanted := w.snapshot(), slices.Clone(w.want)
		from, length, sparse := rng.IntN(2000), rng.IntN(1000), 1+rng.IntN(200)
		w.set(func(row int) int64 {
			if row < from || row > from+length {
				return w.want[row]
			}
			return max(0, 2-rng.Int64N(int64(sparse)))
		})
		// Readers of both versions use and add gaps.
		w.read(old, wasWanted, rng.IntN(2000))
		w.read(w.snapshot(), w.want, rng.IntN(2000))
		w.readBack(w.snapshot(), w.want, rng.IntN(2000))
		w.read(old, wasWanted, 0)
		w.readBack(old, wasWanted, 2000)
		hadGaps = hadGaps || len(old.v.states["s"].cache.Gaps(0, w.txid)) > 1
	}
	if !hadGaps {
		t.Error("no gaps were found")
	}
}

func TestDeletedRowsAreSteppedOverOnce(t *testing.T) {
	const rows = 5000
	w := newWeights(t, rows)
	w.set(func(int) int64 { return 1 })
	w.set(func(row int) int64 { return int64(1 - min(row%1000, 1)) })
	if steps := w.read(w.snapshot(), w.want, 0); steps < rows {
		t.Fatalf("the first scan took only %d steps", steps)
	}
	w.set(func(row int) int64 { return int64(1 - min(row%500, 1)) })
	if steps := w.read(w.snapshot(), w.want, 0); steps > 100 {
		t.Errorf("the second scan took %d steps for 10 rows", steps)
	}
}

func TestAscendingReadsBackwardDoNotRepeatDeletedRows(t *testing.T) {
	const rows = 2000
	w := newWeights(t, rows)
	w.set(func(int) int64 { return 1 })
	w.set(func(int) int64 { return 0 })
	snap, steps := w.snapshot(), 0
	for end := range rows {
		steps += w.readBack(snap, w.want, end)
	}
	if steps > minGapEntries*rows {
		t.Errorf("%d reads took %d steps", rows, steps)
	}
}
