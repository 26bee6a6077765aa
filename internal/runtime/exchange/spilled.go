package exchange

import (
	"bytes"
	"iter"
	"slices"

	"github.com/tridentd/tridentd/internal/base/spill"
	"github.com/tridentd/tridentd/internal/plan"
)

// Runs returns nil if the tasks' deltas are all in memory. Otherwise it spills the others too, so that one sort gives
// the order of keys and tasks, and returns the runs of all in task order.
func Runs(space *spill.Space, tasks []*plan.Deltas) (runs []*spill.Run) {
	if !slices.ContainsFunc(tasks, func(d *plan.Deltas) bool { return d.Runs() != nil }) {
		return nil
	}
	for _, d := range tasks {
		d.Spill(space, false)
		runs = append(runs, d.Runs()...)
	}
	return runs
}

// spilled is where the further pieces of a shard come from.
type spilled struct {
	space     *spill.Space
	runs      []*spill.Run
	shard     int
	deltas    int
	meanBytes int // of an encoded delta, rounded up
	cursor    *spill.Cursor
	ahead     bool // the cursor is at a delta that has not been taken
}

// LoadSpilled fills g with the first piece of a shard's deltas. runs is the result of Runs, and must be the same in all
// calls until Release. If the deltas are larger than one piece, it sorts them on disk.
func (g *Shard) LoadSpilled(space *spill.Space, runs []*spill.Run, shard int) error {
	g.freeSorted()
	if g.parts == nil {
		g.parts = space.NewPartReader(runs)
	}
	size := g.parts.Select(shard)
	if size <= int64(space.Piece()) {
		entries, err := g.parts.Read()
		if err != nil {
			return err
		}
		g.gathered.LoadEntries(entries)
		g.sort([]*plan.Deltas{&g.gathered}, 0)
		g.pieceBytes = len(entries)
		return nil
	}
	s := &spilled{space: space, shard: shard}
	s.runs, s.deltas = space.SortPart(runs, shard)
	s.meanBytes = int(size)/max(s.deltas, 1) + 1
	s.cursor = spill.Merge(s.runs, shard)
	g.spilled, s.ahead = s, s.cursor.Next()
	return g.Next()
}

// freeSorted frees the runs into which the current shard has been sorted, if any.
func (g *Shard) freeSorted() {
	if g.spilled != nil {
		spill.Free(g.spilled.runs...)
		g.spilled = nil
	}
}

// More reports whether another piece follows.
func (g *Shard) More() bool { return g.spilled != nil && g.spilled.ahead }

// maxSortedPiece keeps a piece of sorted deltas in the processor's cache until the operator has read it.
const maxSortedPiece = 512 << 10

// Next loads the next piece into new memory. If Continues is true for the last key, the caller must have consumed Rest
// first.
func (g *Shard) Next() error {
	const perDelta = 16 // a plan.Delta
	s := g.spilled
	most := max(min(s.space.Piece()/2, maxSortedPiece)/(s.meanBytes+perDelta), 1)
	entries := make([]byte, 0, most*s.meanBytes)
	for n := 0; s.ahead && n < most; n++ {
		if n > 0 && s.cursor.MaxSize() > cap(entries)-len(entries) {
			break
		}
		entries = s.cursor.Append(entries)
		s.ahead = s.cursor.Next()
	}
	g.gathered.LoadEntries(entries)
	g.sort([]*plan.Deltas{&g.gathered}, 0)
	g.pieceBytes = cap(entries)
	return s.space.Err()
}

// PieceBytes is the memory of the current piece, or 0 if the deltas are those of the tasks.
func (g *Shard) PieceBytes() int { return g.pieceBytes }

// Continues reports whether the key of the group that ends at end has further deltas beyond the piece.
func (g *Shard) Continues(end int) bool {
	return end == len(g.order) && g.More() && bytes.Equal(g.rowKey(g.spilled.cursor.Key), g.Key(end-1))
}

// Rest yields the deltas of the piece's last key that follow the piece. They can be read only once. If an error ends
// the sequence early, the spill.Space records it.
func (g *Shard) Rest() iter.Seq[[]byte] {
	return func(yield func([]byte) bool) {
		for s := g.spilled; g.Continues(len(g.order)); {
			g.Meter.Examine(1)
			delta := s.cursor.Value
			s.ahead = s.cursor.Next()
			if !yield(delta) {
				return
			}
		}
	}
}

// Total returns the number of deltas in all pieces.
func (g *Shard) Total() int {
	if g.spilled == nil {
		return g.Len()
	}
	return g.spilled.deltas
}

// ExpectedKeys estimates the number of distinct keys in all pieces from the current one.
func (g *Shard) ExpectedKeys() int {
	if g.spilled == nil {
		return g.Keys()
	}
	return int(int64(g.Total()) * int64(g.Keys()) / int64(max(g.Len(), 1)))
}

// Count returns the number of deltas and of distinct keys in all pieces. It calls each, unless that is nil, with each key.
func (g *Shard) Count(each func(key []byte)) (deltas, keys int, _ error) {
	if g.spilled == nil {
		for i := 0; each != nil && i < g.Len(); {
			var key []byte
			key, i = g.Group(i)
			each(key)
		}
		return g.Len(), g.Keys(), nil
	}
	var last []byte
	c := spill.Merge(g.spilled.runs, g.spilled.shard)
	for ; c.Next(); deltas++ {
		if deltas > 0 && bytes.Equal(last, g.rowKey(c.Key)) {
			continue
		}
		last, keys = g.rowKey(c.Key), keys+1
		if each != nil {
			each(last)
		}
	}
	return deltas, keys, c.Err()
}

// Due holds the keys whose timers fire, by shard and in key order. The zero value has none.
type Due struct {
	Shards [][][]byte
	Runs   []*spill.Run // in place of Shards: sorted runs whose parts are the shards
}

// Any reports whether a timer fires.
func (d *Due) Any() bool { return d.Shards != nil || d.Runs != nil }

// Has reports whether a timer fires in a shard.
func (d *Due) Has(shard int) bool {
	return d.Shards != nil && len(d.Shards[shard]) > 0 || InShard(d.Runs, shard)
}

// ExpectedKeys estimates the number of keys in one of the shards. Keys on disk are assumed to be spread evenly.
func (d *Due) ExpectedKeys(shard, shards int) int {
	if shard < len(d.Shards) {
		return len(d.Shards[shard])
	}
	var total int64
	for _, r := range d.Runs {
		entries, _ := r.Size()
		total += entries
	}
	return int(total / int64(shards))
}

// InShard reports whether any of the runs has entries of a shard.
func InShard(runs []*spill.Run, shard int) bool {
	return slices.ContainsFunc(runs, func(r *spill.Run) bool { return r.Has(shard) })
}

// Except lists the keys of timers that belong to a whole shard. Unused elements are nil.
type Except [3][]byte

func (e *Except) has(key []byte) bool {
	for _, listed := range e {
		if listed != nil && bytes.Equal(listed, key) {
			return true
		}
	}
	return false
}

// Queue returns the keys of a shard, except for some.
func (d *Due) Queue(space *spill.Space, shard int, except Except) Queue {
	q := Queue{except: except}
	if d.Runs != nil {
		q.cursor = space.Sorted(d.Runs, shard)
	} else if d.Shards != nil {
		q.rest = d.Shards[shard]
	}
	q.Pop()
	return q
}

// Queue yields sorted keys one at a time. If an error ends it early, the spill.Space records that error.
type Queue struct {
	Head []byte
	Ok   bool // there is a head

	rest   [][]byte
	cursor *spill.Cursor
	except Except
}

// Pop moves to the next key.
func (q *Queue) Pop() {
	for {
		q.Ok = true
		switch {
		case len(q.rest) > 0:
			q.Head, q.rest = q.rest[0], q.rest[1:]
		case q.cursor != nil && q.cursor.Next():
			q.Head = bytes.Clone(q.cursor.Key)
		default:
			q.Head, q.Ok = nil, false
		}
		if !q.Ok || !q.except.has(q.Head) {
			return
		}
	}
}
