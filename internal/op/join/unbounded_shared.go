package join

import (
	"github.com/tridentd/tridentd/internal/base/index"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/op/opstate"
)

// SharedSide is a side of an Unbounded whose rows a SharedIndex stores. They must not stand alone.
//
// The join still receives the side's changes, whose fields are followed by the result of AppendRowID. It matches them
// only with the rows of the other side that the batch leaves alone, so it needs none of them while that side is empty.
type SharedSide struct {
	State  string // the state that holds the rows of the index
	Side   int
	Bit    int   // the join's bit in the masks of those rows
	Fields []int // the position in those rows of each field of the side
}

// applyShared applies the changes of a key for a join with a shared side. The index shows that side only as it was before
// the batch and as it is afterwards. So the other side's retractions come before all of its changes, and the other side's
// inserts after them.
func (o *Unbounded) applyShared() error {
	shared, own := o.Shared.Side, 1-o.Shared.Side
	if o.sides[own].retracts {
		o.sides[shared].show(o.c.Shared.Before)
		if err := o.retractAll(own); err != nil {
			return err
		}
	}
	if s := &o.sides[shared]; (s.retracts || s.inserts) && !o.matchless {
		if err := o.matchStaying(own, shared); err != nil {
			return err
		}
	}
	if o.sides[own].inserts {
		o.sides[shared].show(o.c.Shared.After)
		if err := o.insertAll(own); err != nil {
			return err
		}
	}
	return o.flipTouched(own)
}

// matchStaying emits what the changes of the shared side mean for the unchanged rows of the other.
func (o *Unbounded) matchStaying(own, shared int) error {
	if err := o.matchChanges(shared, true); err != nil {
		return err
	}
	if s := &o.sides[shared]; s.retracts != s.inserts && o.standsAlone(own) && !o.countsPairs(own) && o.sides[own].hasRows() {
		if s.inserts { // they may be its first rows
			s.show(o.c.Shared.Before)
		} else { // they may have been its last
			s.show(o.c.Shared.After)
		}
		if wasShown := o.shown(own, s.retracts); !s.hasRows() && (!wasShown || o.takesDeletes()) {
			if err := o.emitAll(own, wasShown); err != nil {
				return err
			}
		}
	}
	return o.matchChanges(shared, false)
}

// matchChanges emits the pairs of either the retractions or the inserts of the shared side.
func (o *Unbounded) matchChanges(shared int, retractions bool) error {
	for change := range o.c.Changes.All() {
		if int(change.Row[0]) != shared || change.Retracts() != retractions {
			continue
		}
		row := copies{fields: o.sides[shared].keep(change.Row[1:]), first: 1, n: 1}
		if err := o.emitResults(shared, row, retractions); err != nil {
			return err
		}
	}
	return nil
}

// show makes a shared side read one version of its index.
func (s *side) show(version *index.Index) {
	s.rows = version.Part(0)
	s.dropCaches()
}

// scanShared is scan for a shared side.
func (s *side) scanShared(yield func(copies) bool) {
	takes := func(mask uint64) bool { return mask&(1<<s.shared.Bit) != 0 }
	scanMasked(s.rows, takes, func(_ uint64, id, fields []byte) bool {
		if err := s.project(fields); err != nil {
			s.rows.Index().Fail(opstate.Corrupt(err))
			return false
		}
		s.row = append(s.row, id...)
		return yield(copies{fields: s.keep(s.row), first: 1, n: 1})
	})
}

// project sets s.row to the side's own fields among those of a stored row.
func (s *side) project(stored []byte) error {
	s.row = s.row[:0]
	s.starts = append(s.starts[:0], 0)
	rest := stored
	for _, at := range s.shared.Fields {
		for len(s.starts) <= at+1 {
			var err error
			if rest, err = value.SkipBinary(rest); err != nil {
				return err
			}
			s.starts = append(s.starts, len(stored)-len(rest))
		}
		s.row = append(s.row, stored[s.starts[at]:s.starts[at+1]]...)
	}
	return nil
}
