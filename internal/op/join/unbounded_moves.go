package join

import (
	"bytes"
	"iter"

	"github.com/tridentd/tridentd/internal/base/index"
	"github.com/tridentd/tridentd/internal/plan"
)

// A row of a join with a Range moves if a batch changes only its ends, as when the average changes that the other side is
// compared with. The pairs that both versions have are equal, so only the rows between the old and the new ends are read.
//
// A move takes two steps. With the batch's retractions, the row narrows to what both versions match. With the inserts, it
// widens to the new version. So even if rows of both sides move, no pair appears that exists only within the batch.

// move is a retraction and an insert of n rows with equal fields.
type move struct {
	from, via, to []byte // the versions of the row; the last two are nil until the insert is found
	n             int64
}

// maxMoveBytes limits the memory of a side's moves. Further changes of the key are applied as retractions and inserts.
const (
	maxMoveBytes = 1 << 20
	moveOverhead = 128
)

// findMoves pairs the retractions of a side with its inserts. It finds none if results have identities, because those
// include the ends.
func (o *Unbounded) findMoves(s int) {
	own := &o.sides[s]
	if o.Range == nil || o.numbered || o.matchless || !own.retracts || !own.inserts {
		return
	}
	own.moves = map[string]*move{}
	size := 0
	for change := range o.c.Changes.All() {
		if int(change.Row[0]) != s || !change.Retracts() || size > maxMoveBytes {
			continue
		}
		if ends, fields := splitRanged(change.Row[1:]); ends.canMatch() && own.moves[string(fields)] == nil {
			own.moves[string(fields)] = &move{from: own.keep(change.Row[1:]), n: -change.Weight}
			size += moveOverhead + 4*len(change.Row) // three versions, and the key of the map
		}
	}
	for change := range o.c.Changes.All() {
		if int(change.Row[0]) != s || change.Retracts() {
			continue
		}
		ends, fields := splitRanged(change.Row[1:])
		if m := own.moves[string(fields)]; m != nil && m.to == nil && m.n == change.Weight && ends.canMatch() {
			was, _ := splitRanged(m.from)
			m.via = AppendRanged(nil, o.Range.common(s, was, ends), fields)
			m.to = own.keep(change.Row[1:])
		}
	}
}

// common returns the ends with which a row of side s matches only what it does with both a and b.
func (r *Range) common(s int, a, b Ends) Ends {
	e := a.intersect(b)
	if r[s] == Unlimited {
		e.Low = e.High
	}
	if r[1-s] == Unlimited {
		e.High = e.Low
	}
	return e
}

// moveOf returns the move that a change of the side is part of, or nil.
func (s *side) moveOf(change plan.Change) *move {
	if len(s.moves) == 0 || change.Appended() {
		return nil
	}
	row := change.Row[1:]
	_, fields := splitRanged(row)
	m := s.moves[string(fields)]
	if m == nil || m.to == nil || !bytes.Equal(row, m.from) && !bytes.Equal(row, m.to) {
		return nil
	}
	return m
}

// narrow is the first step of a move.
func (o *Unbounded) narrow(s int, m *move) error {
	if err := o.replaceEnds(s, m.from, m.via, m.n); err != nil {
		return err
	}
	return o.matchEach(s, copies{m.via, 1, m.n}, o.crossed(s, m.from, m.via), true)
}

// widen is the second step of a move.
func (o *Unbounded) widen(s int, m *move) error {
	if err := o.replaceEnds(s, m.via, m.to, m.n); err != nil {
		return err
	}
	return o.matchEach(s, copies{m.to, 1, m.n}, o.crossed(s, m.to, m.via), false)
}

// replaceEnds replaces n copies of a row by another version, which inherits their number of pairs.
func (o *Unbounded) replaceEnds(s int, from, to []byte, n int64) error {
	if bytes.Equal(from, to) {
		return nil
	}
	own := &o.sides[s]
	count := own.count(from)
	if count < n {
		return index.ErrNotInserted
	}
	own.lower(from, count-n)
	own.add(to, n)
	if o.countsPairs(s) {
		pairs := own.pairs.Weight(from) / count * n
		own.addPairs(from, -pairs)
		own.addPairs(to, pairs)
	}
	return nil
}

// crossed yields the rows of the other side that are in reach of a row of side s, but not of a narrower version of it.
func (o *Unbounded) crossed(s int, wide, narrow []byte) iter.Seq[copies] {
	wideEnds, _ := splitRanged(wide)
	narrowEnds, _ := splitRanged(narrow)
	outer := o.Range.reach(s, wideEnds)
	inner := o.Range.reach(s, narrowEnds)
	before := region{lows: inner.lows, highs: index.Span{From: outer.highs.From, To: inner.highs.From}}
	after := region{lows: index.Span{From: inner.lows.To, To: outer.lows.To}, highs: outer.highs}
	other := &o.sides[1-s]
	return func(yield func(copies) bool) {
		if o.Range[s] != Unlimited && !other.search(before, yield) {
			return
		}
		if o.Range[1-s] != Unlimited {
			other.search(after, yield)
		}
	}
}
