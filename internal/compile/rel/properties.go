package rel

import (
	"slices"
	"strings"
)

// Properties describe the rows that leave a node. They are derived from the plan, and are not stored.
type Properties struct {
	// Producers are the operators whose updating results the rows are, sorted by name. Such rows can be replaced and
	// deleted. There are none if the rows are append-only.
	Producers []Operator

	// Unique is true if no two current rows have the same values in the columns Key. With an empty Key, there is at
	// most one row.
	Unique bool
	Key    []ColumnID

	// Timed is true if the rows have an event time. TimeColumn holds it if the rows are still a source's records.
	Timed      bool
	TimeColumn ColumnID
	// CanBeLate is true if some rows can be late. Records can, also after operators that forward them, after as-of lookups
	// and in the pairs of inner interval joins. Rows that have waited for the watermark, such as the results of windows, cannot.
	CanBeLate bool
	// Sources names the sources whose watermarks apply to the rows, sorted.
	Sources []string

	// Deterministic is true if the same records, or the same results of the previous operator, always give the same
	// rows: no step in between depends on the batch or on a table.
	Deterministic bool
	// Bounded is true for a node that keeps no state, or whose stored rows expire.
	Bounded bool
}

// Updating reports whether rows can be replaced and deleted.
func (p Properties) Updating() bool { return len(p.Producers) > 0 }

// Deriver computes properties and remembers them. The zero value is ready for use. A front end may ask about an
// operator as soon as it has all its inputs; the keys are valid only in a complete plan.
type Deriver struct{ known map[Node]Properties }

// Of returns the properties of a node.
func (d *Deriver) Of(n Node) Properties {
	p, ok := d.known[n]
	if !ok {
		if d.known == nil {
			d.known = map[Node]Properties{}
		}
		d.known[n] = Properties{} // a front end that continues after a mistake may have built a cycle
		p = n.derive(d)
		d.known[n] = p
	}
	return p
}

// Producers returns the producers of all inputs of an operator, sorted by name.
func (d *Deriver) Producers(op Operator) (all []Operator) {
	for _, in := range op.Base().Inputs {
		all = append(all, d.Of(in.From).Producers...)
	}
	slices.SortFunc(all, func(a, b Operator) int { return strings.Compare(a.Base().Name, b.Base().Name) })
	return slices.Compact(all)
}

// Retracted reports whether an operator receives retractions and applies them.
func (d *Deriver) Retracted(op Operator) bool { return !Forwards(op) && len(d.Producers(op)) > 0 }

// countTimes counts the inputs that have an event time, and those that can be late.
func (d *Deriver) countTimes(x *Exchange) (timed, late int) {
	for _, in := range x.Inputs {
		p := d.Of(in.From)
		if p.Timed {
			timed++
		}
		if p.CanBeLate {
			late++
		}
	}
	return timed, late
}

// results returns the properties of an operator's results if they are append-only and have no time and no key.
func (d *Deriver) results(x *Exchange) Properties {
	p := Properties{Deterministic: true, Bounded: x.State == nil || x.State.TTL != nil}
	for _, in := range x.Inputs {
		p.Sources = union(p.Sources, d.Of(in.From).Sources)
	}
	return p
}

// forwarded returns the properties of the rows that an operator forwards unchanged.
func (d *Deriver) forwarded(op Shuffler) Properties {
	s := op.Shuffled()
	p := d.results(&s.Exchange)
	if timed, late := d.countTimes(&s.Exchange); timed == len(s.Inputs) {
		p.Timed, p.CanBeLate = true, late > 0
	}
	p.Producers = d.Producers(op)
	p.Key, p.Unique = d.carriedKey(s, 0)
	return p
}

// carriedKey returns the columns of a shuffler's results that hold the key of one side. ok is false unless that side is
// a single path with a key, and the whole key is carried.
func (d *Deriver) carriedKey(s *Shuffle, side int) (key []ColumnID, ok bool) {
	in := s.onlyInput(side)
	if in == nil || !d.Of(in.From).Unique {
		return nil, false
	}
	return s.carry(in, d.Of(in.From).Key)
}

func union(a, b []string) []string {
	return slices.Compact(slices.Sorted(slices.Values(slices.Concat(a, b))))
}
