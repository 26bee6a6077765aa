package dataflow

import (
	"slices"
	"strings"

	"github.com/tridentd/tridentd/internal/compile/expr"
)

// Shuffler is an Operator that receives whole rows, from Send steps.
//
//sumtype:decl
type Shuffler interface {
	Operator
	// Shuffled returns the part that all such operators share.
	Shuffled() *Shuffle
}

// Shuffle describes the rows that pass through a Shuffler. Side 0 is the stream's own rows. Side 1 is the other input
// of a Join, or the state of a StateLookup.
type Shuffle struct {
	Exchange
	Alias string  // the fields of side 1 are named "Alias.field"
	Outer [2]bool // the sides whose rows are also emitted without a match

	Fields []ShuffledField // of the results
	Added  []int           // the root columns of the next stage that the operator computes
	sends  []*Send
}

// ShuffledField is a field of a Shuffler's results.
type ShuffledField struct {
	Side   int
	Name   string // on that side
	Column int    // in the root frame of the next stage
}

// Shuffled implements Shuffler.
func (s *Shuffle) Shuffled() *Shuffle { return s }

func (*Shuffle) emits() bool { return true }

// Forwards reports whether each result is one input row, which keeps its properties, its event time and the record
// that it comes from. This is not true of rows that are joined or stored.
func (s *Shuffle) Forwards() bool {
	switch op := s.Next.After.(type) {
	case *Join, *TopN, *Over, *Events:
		return false
	case *StateLookup:
		return !op.AsOf()
	default:
		return true
	}
}

// Send ships rows to one side of a Shuffler.
type Send struct {
	Site
	To      Shuffler
	Side    int
	Keys    []int    // the columns that the rows are partitioned by
	Order   []int    // the columns that a Sort or a TopN compares, or the time of a lookup
	Columns []int    // of Shuffle.Fields; -1 for a field that this path lacks
	Late    []Branch // take the rows that are late for a Join; without any, those rows are rejected
	// Updating ships the identity of each row: see Env.Retract and Forward.
	Updating bool

	env *Env
}

// Send returns a Send step and registers it with the operator. The caller sets Keys, Order and Late.
func (e *Env) Send(label string, to Shuffler, side int) *Send {
	s := &Send{Site: e.Site(label), To: to, Side: side, env: e.Clone()}
	sh := to.Shuffled()
	sh.sends = append(sh.sends, s)
	sh.AddInput(e.Stage)
	return s
}

func (s *Send) markUsed() { markUsed(s.Late) }

// KeepTimes gives forwarded rows their event times if all inputs have one. It is called before Declare. It returns
// false if some inputs can be late and others cannot, because the next stage could not tell their rows apart.
func (s *Shuffle) KeepTimes() bool {
	late := 0
	for _, in := range s.Inputs {
		if in.Time < 0 {
			return true
		}
		if in.CanBeLate {
			late++
		}
	}
	if _, ok := s.Next.After.(*LateRows); ok {
		late = len(s.Inputs)
	}
	if late > 0 && late < len(s.Inputs) {
		return false
	}
	for _, in := range s.Inputs {
		in.UseTime()
	}
	s.Next.addTime()
	s.Next.CanBeLate = late > 0
	return true
}

// Declare creates the root columns of the next stage, once all Send steps exist. named lists the fields of side 1 that
// later steps refer to, which need not be declared on that side.
func (s *Shuffle) Declare(named []string) {
	if j, ok := s.Next.After.(*Join); ok && j.Interval() {
		s.Next.addTime()
	}
	for _, send := range s.sends {
		for _, name := range send.env.Scope.Names() {
			first, _, nested := strings.Cut(name, ".")
			switch {
			case IsProperty(name) && !s.Forwards():
			case send.Side == 0 && first != s.Alias, send.Side == 1 && s.Alias != "" && !nested:
				s.column(send.Side, name)
			}
		}
	}
	for _, name := range named {
		s.column(1, name)
	}
	if l, ok := s.Next.After.(*StateLookup); ok {
		for _, f := range l.Row() {
			s.column(1, f.Name)
		}
	}
	s.Next.open = true
}

// resolve returns the root column of a field by its name in the results.
func (s *Shuffle) resolve(name string) (column int, ok bool) {
	first, rest, _ := strings.Cut(name, ".")
	switch {
	case IsProperty(name) && !s.Forwards():
		return 0, false
	case s.Alias == "" || first != s.Alias:
		return s.column(0, name)
	case rest == "":
		return 0, false
	}
	return s.column(1, rest)
}

// column returns the root column of a side's field, and creates it if necessary. It returns false if no path to that
// side has the field.
func (s *Shuffle) column(side int, name string) (column int, ok bool) {
	for _, f := range s.Fields {
		if f.Side == side && f.Name == name {
			return f.Column, true
		}
	}
	var typ expr.Type
	found, missing := false, s.Outer[1-side]
	if l, ok := s.Next.After.(*StateLookup); ok && side == 1 {
		row := l.Row()
		if i := indexOf(row, name); i >= 0 {
			typ, found = row[i].Type, true
		}
	}
	columns := slices.Repeat([]int{-1}, len(s.sends))
	for i, send := range s.sends {
		if send.Side != side {
			continue
		}
		f, has := send.env.Scope.Lookup(name)
		switch {
		case !has:
			missing = true
			continue
		case !found:
			typ = f.Type
		case f.Type.Type != typ.Type:
			typ = expr.Any
		default:
			typ.Nullable = typ.Nullable || f.Type.Nullable
		}
		columns[i], found = f.Index, true
	}
	if !found {
		return 0, false
	}
	typ.Nullable = typ.Nullable || missing
	full := name
	if side == 1 {
		full = s.Alias + "." + name
	}
	column = s.Next.addResult(full, typ)
	s.Fields = append(s.Fields, ShuffledField{Side: side, Name: name, Column: column})
	for i, send := range s.sends {
		send.Columns = append(send.Columns, columns[i])
	}
	return column, true
}

// Carried lists the fields of a side that the next stage reads, as indices in Fields. Only these are shipped.
func (s *Shuffle) Carried(side int) []int {
	var all []int
	for i, f := range s.Fields {
		if f.Side == side && s.Next.Root.Columns[f.Column].Used {
			all = append(all, i)
		}
	}
	return all
}

// markSent marks the input columns of the carried fields as used.
func (s *Shuffle) markSent() {
	for _, send := range s.sends {
		for _, i := range s.Carried(send.Side) {
			if k := send.Columns[i]; k >= 0 {
				send.Frame.Columns[k].Used = true
			}
		}
	}
}

// Sort orders the rows of each batch, in one task. Equal rows keep their order.
type Sort struct {
	Shuffle
	Descending []bool // as Send.Order
}

// Limit forwards the first Rows rows of each key in each batch.
type Limit struct {
	Shuffle
	Rows int64
}

// Repartition spreads rows over Tasks tasks: by key, or evenly if the Send steps have no keys.
type Repartition struct {
	Shuffle
	Tasks int
}

func (s *Sort) finish(*Graph)        { s.markSent() }
func (l *Limit) finish(*Graph)       { l.markSent() }
func (r *Repartition) finish(*Graph) { r.markSent() }
