package rel

import (
	"fmt"
	"slices"

	"github.com/tridentd/tridentd/internal/compile/scalar"
)

// JoinIndex stores the rows of one table by a key, for several joins that would each store them as a side.
//
// It has an input for each of those joins, at the end of the same steps. A row of the table is stored once, with a mask
// of the inputs that it has reached and with their fields. All inputs have the same number of Fields. No node reads its
// results: see Join.Shared.
type JoinIndex struct {
	Exchange
	Bits    []int  // the bit of each input in the mask
	Retired uint64 `json:",omitempty"` // see plan.JoinIndex
	// NullsDistinct has the same value as in the joins. It leaves out the rows whose key has a null.
	NullsDistinct bool `json:",omitempty"`
}

// SharedSide locates the rows of a join's side in a JoinIndex.
type SharedSide struct {
	Index  string // the name of its state
	Side   int
	Bit    int
	Fields []int `json:",omitempty"` // the position in the index's rows of each field of the side
}

// Uses implements Node.
func (x *JoinIndex) Uses() Uses {
	u := x.Exchange.Uses()
	for _, in := range x.Inputs {
		u.Columns = append(u.Columns, in.Fields...)
	}
	return u
}

func (x *JoinIndex) derive(d *Deriver) Properties { return d.results(&x.Exchange) }
func (x *JoinIndex) text(*printer) string         { return fmt.Sprint("bits ", x.Bits) }

// TableSide is a side of a join that a JoinIndex can hold.
type TableSide struct {
	Input    *Input
	Filtered bool // it lacks some rows of its table
	Unique   bool // it has at most one row for each key of the join
}

// TableSide reports whether a JoinIndex can hold a side. Each of its rows must follow from one row of a table with a
// primary key, now and in any later fill, and must be a result only together with a row of the other side.
func (d *Deriver) TableSide(j *Join, side int) (s TableSide, ok bool) {
	keepsRows := j.Unbounded && !j.MatchesTimes() && d.NeedsCopy(j) == ""
	standsAlone := j.Outer[side] || j.Semi && side == 0
	appends := slices.ContainsFunc(j.Inputs, func(in *Input) bool { return !d.Of(in.From).Updating() })
	s.Input = j.onlyInput(side)
	if !keepsRows || standsAlone || appends || s.Input == nil || len(j.Key) == 0 || len(j.Limits) > 0 {
		return s, false
	}
	key := slices.Clone(s.Input.Key)
	for from := s.Input.From; !slices.ContainsFunc(from.Uses().Exprs, (*scalar.Expr).CallsGo); {
		switch n := from.(type) {
		case *Filter:
			s.Filtered = true
			from = n.From
		case *Project:
			n.trace(key, (*scalar.Expr).SameAs)
			from = n.From
		case *Latest:
			primary := lastingKey(n)
			s.Unique = !slices.ContainsFunc(primary, func(c Column) bool { return !slices.Contains(key, c.ID) })
			return s, len(primary) > 0 && !n.Duplicates
		default:
			return s, false
		}
	}
	return s, false
}
