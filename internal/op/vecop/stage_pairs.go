package vecop

import (
	"errors"
	"slices"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/compile/stages"
	"github.com/tridentd/tridentd/internal/op/join"
	"github.com/tridentd/tridentd/internal/plan"
)

// pairStage decodes the results of a join.Interval or a join.Unbounded into columns. A row that matches several
// rows in succession is decoded once, and no string is copied.
type pairStage struct {
	*stage
	sides [2]joinSide
}

// joinSide holds one side of the current block.
type joinSide struct {
	fields  []int        // that are shipped, up to the last that is read, as indices in stage.columns
	keys    bool         // the rows are in the key encoding
	decoded []vec.Column // by field: the values of rows
	rows    [][]byte
	picks   []int32 // for each result, the index of its row; -1 if it has none
}

func (c compiler) newPairStage(x *stages.Operator) *pairStage {
	return newPairStage(c.newStage(x), shuffleOf(x).Carried(0), shuffleOf(x).Carried(1))
}

func newPairStage(of *stage, fields ...[]int) *pairStage {
	s := &pairStage{stage: of}
	for side, fields := range fields {
		for len(fields) > 0 && s.vectors[fields[len(fields)-1]] == nil {
			fields = fields[:len(fields)-1]
		}
		s.sides[side] = joinSide{fields: fields, decoded: make([]vec.Column, len(fields))}
	}
	return s
}

// Begin implements plan.StageTask.
func (s *pairStage) Begin(tc *plan.TaskContext) error {
	s.reset()
	return s.stage.Begin(tc)
}

// Row implements plan.StageTask.
func (s *pairStage) Row(key, b []byte) error {
	b = append(append(make([]byte, 0, len(key)+len(b)), key...), b...)
	j, err := join.ReadMatch(b[len(key):])
	if err != nil {
		return s.malformed(key, err)
	}
	for side, has := range j.Has {
		if !has {
			j.Rows[side] = nil
		}
	}
	if err := s.splitBlock(j.LateOrigin == nil); err != nil {
		return err
	}
	if j.LateOrigin != nil && s.t.stage.CanBeLate {
		var ref recordRef
		if _, err := ref.Read(j.LateOrigin); err != nil {
			return s.malformed(key, err)
		}
		s.refs = append(s.refs, ref)
	}
	return s.addPair(b[:len(key)], j.Rows[0], j.Rows[1], j.Time)
}

// Pair implements plan.PairTask.
func (s *pairStage) Pair(key, left, right []byte, time int64) error {
	if err := s.splitBlock(true); err != nil {
		return err
	}
	return s.addPair(key, left, right, time)
}

// splitBlock is stage.splitBlock for a block of pairs.
func (s *pairStage) splitBlock(neverLate bool) error {
	if !s.t.needsNewBlock(neverLate) {
		return nil
	}
	return s.t.startOtherBlock(s.runBlock)
}

func (s *pairStage) addPair(key, left, right []byte, time int64) error {
	s.sides[0].add(left)
	s.sides[1].add(right)
	s.times = append(s.times, time)
	s.records = append(s.records, batch.Record{Offset: *s.next, Key: key})
	*s.next++
	s.memory += s.t.costs.OfResult(len(left) + len(right))
	if len(s.records) == s.t.blockRows || s.memory >= maxBlockMemory {
		return s.runBlock()
	}
	return nil
}

func (d *joinSide) add(row []byte) {
	if len(row) == 0 {
		d.picks = append(d.picks, -1)
		return
	}
	if n := len(d.rows); n == 0 || &d.rows[n-1][0] != &row[0] {
		d.rows = append(d.rows, row)
	}
	d.picks = append(d.picks, int32(len(d.rows)-1))
}

// End implements plan.StageTask.
func (s *pairStage) End() error {
	if err := s.runBlock(); err != nil {
		return err
	}
	return s.t.End()
}

func (s *pairStage) reset() {
	s.clear()
	for side := range s.sides {
		d := &s.sides[side]
		d.rows, d.picks = d.rows[:0], d.picks[:0]
	}
}

// runBlock decodes the block and runs it.
func (s *pairStage) runBlock() error {
	t, n := s.t, len(s.records)
	if n == 0 {
		return nil
	}
	t.startBlock(s.records)
	for side := range s.sides {
		if err := s.decode(&s.sides[side]); err != nil {
			return err
		}
	}
	s.fillTimes(n)
	t.sel = vec.Iota(t.sel, n)
	if len(s.refs) > 0 { // a step can ask for the origin of any row
		for _, row := range t.sel {
			s.fillValues(row)
		}
	}
	s.refs, s.identities = vec.Extend(s.refs, n), vec.Extend(s.identities, n)
	t.run(t.sel)
	for _, r := range t.rejected {
		s.fillValues(r.record)
	}
	if err := t.flushRejected(); err != nil {
		return err
	}
	s.reset()
	return nil
}

// decode fills the root columns of one side. It consumes d.rows.
func (s *pairStage) decode(d *joinSide) error {
	for f, k := range d.fields {
		c, into := &d.decoded[f], s.vectors[k]
		if into != nil && len(d.rows) == len(d.picks) { // each result has a row of its own
			c, into = into, nil
		}
		decode := c.Decode
		if d.keys {
			decode = c.DecodeKeys
		}
		i, err := decode(s.columns[k].Type.Type, d.rows)
		if unfit, is := errors.AsType[vec.UnfitRows](err); is { // only in a table, whose rows are its results
			s.noteUnfit(&s.columns[k], unfit)
		} else if err != nil {
			return s.malformed(s.records[slices.Index(d.picks, int32(i))].Key, err)
		}
		if into != nil {
			into.Gather(c, d.picks)
		}
	}
	return nil
}

// fillValues sets the stage.values of a row, from which a rejection may show it.
func (s *pairStage) fillValues(row int32) {
	s.values = vec.Extend(s.values, len(s.records)*len(s.columns))
	for k, c := range s.vectors {
		if c != nil {
			s.values[int(row)*len(s.columns)+k] = c.Value(int(row))
		}
	}
}
