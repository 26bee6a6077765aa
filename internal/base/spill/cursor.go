package spill

import (
	"bytes"
	"slices"
)

// Cursor reads one part of some runs. Each block is read into new memory, so an entry stays valid for as long as it is
// referred to, and keeps its whole block in memory for that long.
type Cursor struct {
	Entry // the current one
	// heap holds the readers that have an entry, with the least key and then the earliest run first.
	heap  []*reader
	begun bool
	err   error
	owned []*Run // they are freed after the last entry
}

// reader reads the blocks of one part of one run.
type reader struct {
	Entry
	run    *Run
	blocks []block
	rest   []byte // the unread bytes of the current block
	rank   int
	reuses bool   // each block overwrites the previous one
	buf    []byte // the buffer for the blocks, if reuses is set
}

func (r *reader) next() (ok bool, err error) {
	if len(r.rest) == 0 {
		if len(r.blocks) == 0 {
			return false, nil
		}
		if r.rest, err = r.run.readInto(r.buf, r.blocks[0]); err != nil {
			return false, err
		}
		if r.reuses {
			r.buf = r.rest[:0]
		}
		r.blocks = r.blocks[1:]
	}
	r.rest = r.Decode(r.rest)
	return true, nil
}

// Read returns a cursor over a part, in the order in which it was written.
func (r *Run) Read(part int) *Cursor { return Merge([]*Run{r}, part) }

// Merge returns a cursor over a part of sorted runs, in key order. Equal keys come in the order of their runs. It holds
// one block of each run, so a long list must pass through Reduce first.
func Merge(runs []*Run, part int) *Cursor {
	c := new(Cursor)
	for rank, run := range runs {
		from, to := run.span(part)
		r := &reader{run: run, blocks: run.blocks[from:to], rank: rank}
		ok, err := r.next()
		if err != nil {
			return &Cursor{err: err}
		}
		if ok {
			c.heap = append(c.heap, r)
		}
	}
	for i := len(c.heap)/2 - 1; i >= 0; i-- {
		c.sink(i)
	}
	return c
}

// Scan is Merge for a caller that needs each entry only until the next one. It reuses the memory of the blocks.
func Scan(runs []*Run, part int) *Cursor {
	c := Merge(runs, part)
	for _, r := range c.heap {
		r.reuses = true
	}
	return c
}

// Next moves to the next entry, and reports whether there is one. After false, check Err.
func (c *Cursor) Next() bool {
	if c.begun && len(c.heap) > 0 {
		switch ok, err := c.heap[0].next(); {
		case err != nil:
			c.heap, c.err = nil, err
		case !ok:
			last := len(c.heap) - 1
			c.heap[0], c.heap[last] = c.heap[last], nil
			c.heap = c.heap[:last]
		}
		c.sink(0)
	}
	c.begun = true
	if len(c.heap) == 0 {
		Free(c.owned...)
		c.owned = nil
		return false
	}
	c.Entry = c.heap[0].Entry
	return true
}

// Err returns the error that ended the cursor, if any.
func (c *Cursor) Err() error { return c.err }

func (c *Cursor) sink(i int) {
	for {
		child := 2*i + 1
		if child+1 < len(c.heap) && c.heap[child+1].before(c.heap[child]) {
			child++
		}
		if child >= len(c.heap) || !c.heap[child].before(c.heap[i]) {
			return
		}
		c.heap[i], c.heap[child] = c.heap[child], c.heap[i]
		i = child
	}
}

func (r *reader) before(other *reader) bool {
	order := bytes.Compare(r.Key, other.Key)
	return order < 0 || order == 0 && r.rank < other.rank
}

// minFanIn is how many runs are merged at once, however large their blocks are.
const minFanIn = 4

// Reduce returns runs that Merge can read within twice Space.Piece bytes, and that give the same entries of a part as
// the given ones. It merges neighbouring runs on disk as often as that takes.
func Reduce(runs []*Run, part int) []*Run {
	reduced, _ := reduce(runs, part)
	return reduced
}

// reduce is Reduce, and also says which runs it has written.
func reduce(runs []*Run, part int) (_ []*Run, made map[*Run]bool) {
	runs = slices.DeleteFunc(slices.Clone(runs), func(r *Run) bool { return !r.Has(part) })
	made = map[*Run]bool{}
	for len(runs) > 0 && fanIn(runs, part) < len(runs) {
		var merged []*Run
		for len(runs) > 0 {
			n := fanIn(runs, part)
			one := combine(runs[:n], part)
			if n > 1 {
				made[one] = true
				Free(slices.DeleteFunc(runs[:n], func(r *Run) bool { return !made[r] })...)
			}
			merged = append(merged, one)
			runs = runs[n:]
		}
		runs = merged
	}
	return runs, made
}

// fanIn returns how many of the first runs can be read at once.
func fanIn(runs []*Run, part int) int {
	room := 2 * runs[0].space.pool.piece
	for n, r := range runs {
		from, to := r.span(part)
		var largest uint32
		for _, b := range r.blocks[from:to] {
			largest = max(largest, b.size)
		}
		room -= int(largest)
		if room < 0 && n >= minFanIn {
			return n
		}
	}
	return len(runs)
}

// combine merges a part of runs into one. After a read error the result is incomplete, and the space has failed.
func combine(runs []*Run, part int) *Run {
	if len(runs) == 1 {
		return runs[0]
	}
	w := runs[0].space.NewWriter()
	for c := Scan(runs, part); c.Next(); {
		w.Add(part, c.Entry)
	}
	return w.Flush()
}

// Sorted is Merge of the runs that Reduce returns. It frees those that Reduce has written once they are read to the end.
func (s *Space) Sorted(runs []*Run, part int) *Cursor {
	reduced, made := reduce(runs, part)
	if err := s.Err(); err != nil {
		return &Cursor{err: err}
	}
	c := Merge(reduced, part)
	c.owned = slices.DeleteFunc(reduced, func(r *Run) bool { return !made[r] })
	return c
}
