package succession

import (
	"bytes"
	"fmt"
	"slices"

	"github.com/cespare/xxhash/v2"

	"github.com/tridentd/tridentd/internal/base/lists"
	"github.com/tridentd/tridentd/internal/compile/algebra"
	"github.com/tridentd/tridentd/internal/compile/lower"
)

// Inherit returns the algebra.Node.Inherited that each query of e.Is needs. The rebuilt queries need not fit their stored
// rows. isMarked reports whether a stored state has an accepted or partial history.
func Inherit(e Edit, rebuilt []string, isMarked func(state string) bool) (all [][]algebra.Inheritance) {
	h := heirs{pairing: newPairing(e), rebuilt: rebuilt, retired: e.Retired, isMarked: isMarked}
	edited := lists.Filter(h.is, func(v *version) bool {
		was := h.before[v.Name]
		return was == nil || !bytes.Equal(was.Plan, v.Plan)
	})
	for _, v := range edited {
		v.inherit(nil)
		for _, x := range v.Operators {
			h.adapt(v, x)
		}
	}
	h.apply()
	if h.separate(edited) {
		h.apply()
	}
	for _, v := range h.is {
		all = append(all, v.Root.Inherited)
	}
	return all
}

type heirs struct {
	*pairing
	rebuilt  []string
	retired  []string
	isMarked func(state string) bool
}

// inherit gives a query other inheritances, and outlines it again.
func (v *version) inherit(all []algebra.Inheritance) {
	if len(all)+len(v.Root.Inherited) == 0 {
		return
	}
	v.Root = v.Root.Copy()
	v.Root.Inherited = all
	v.Outline = lower.OutlineOf(v.Root, nil)
}

// apply moves the inheritances of the operators into the plans. A query takes those of the views that it reads, and so
// shares their states.
func (h heirs) apply() {
	for _, v := range h.is {
		var all []algebra.Inheritance
		for _, x := range v.Operators {
			if own := h.inOwnView(v, x); own != nil {
				x = own
			}
			if !x.IsPlain() {
				all = append(all, x.Inheritance)
			}
		}
		v.inherit(all)
	}
}

// adapt makes an operator fit the rows of its predecessor.
func (h heirs) adapt(v *version, x *operator) {
	if slices.Contains(h.rebuilt, v.Name) {
		return
	}
	old, _ := h.predecessor(v, x)
	if twin := h.completeTwin(x); twin != nil && (old == nil || old.Rows != x.Rows) {
		old = twin
	}
	if old == nil {
		return
	}
	x.History = old.History
	if slices.Equal(old.States, x.States) && old.IsPlain() {
		return
	}
	x.Fields = inOrderOf(retyped(old, x), x.Columns)
	if !x.Appends { // it can be filled from stored rows
		return
	}
	x.Lifted = lists.Filter(x.Conditions, func(id string) bool {
		return !slices.Contains(old.Conditions, id) || slices.Contains(old.Lifted, id)
	})
	x.Guards = x.Lifted != nil && (x.CanFail || old.Guards)
}

// completeTwin returns a stored operator that is written like x and has counted all input, or nil.
func (h heirs) completeTwin(x *operator) *operator {
	for _, was := range h.was {
		for _, old := range was.Operators {
			name := old.States[0]
			if old.Rows == x.Rows && old.Stores == x.Stores && !h.isMarked(name) && !slices.Contains(h.retired, name) {
				return old
			}
		}
	}
	return nil
}

// retyped returns the columns of a predecessor. One that has only got other types is replaced by its successor's.
func retyped(old, x *operator) []string {
	columns := slices.Clone(old.Columns)
	for i, column := range x.Columns {
		if slices.Contains(columns, column) {
			continue
		}
		for at, stored := range columns {
			if old.Values[at] == x.Values[i] && !slices.Contains(x.Columns, stored) {
				columns[at] = column
				break
			}
		}
	}
	return columns
}

// inOrderOf sorts the columns of an operator as its predecessor has them. One of them may have another expression. It
// returns nil if they do not correspond, or have only one order.
func inOrderOf(was, is []string) []string {
	added := lists.Filter(is, func(column string) bool { return !slices.Contains(was, column) })
	if len(is) < 2 || len(was) != len(is) || len(added) > 1 {
		return nil
	}
	sorted := slices.Clone(was)
	for i, column := range sorted {
		if added != nil && !slices.Contains(is, column) {
			sorted[i] = added[0]
		}
	}
	return sorted
}

// separate gives a state of its own to each operator that would take on the past of another: one that is stored with a
// mark, or one that succeeds another predecessor. It does the same for one whose rows would replace those of a retired
// operator. It reports whether there is any.
func (h heirs) separate(edited []*version) (found bool) {
	type heir struct {
		*operator
		from string // the state of its predecessor; empty if it has none
	}
	var all []heir
	pasts := map[string]string{} // whose rows each state will have
	for _, v := range edited {
		for _, x := range v.Operators {
			if !x.Appends || h.inOwnView(v, x) != nil {
				continue
			}
			next := heir{operator: x}
			if old, _ := h.predecessor(v, x); old != nil {
				next.from = old.States[0]
			}
			if pasts[x.States[0]] == "" && !slices.Contains(h.rebuilt, v.Name) {
				pasts[x.States[0]] = next.from
			}
			all = append(all, next)
		}
	}
	for _, name := range h.retired {
		if pasts[name] != "" {
			pasts[name] = name
		}
	}
	for _, was := range h.was {
		for _, old := range was.Operators {
			name := old.States[0]
			if h.isMarked(name) {
				pasts[name] = name
			} else if !slices.Contains(h.retired, name) {
				delete(pasts, name)
			}
		}
	}
	for _, x := range all {
		if past := pasts[x.States[0]]; past != "" && past != x.from {
			x.History = fmt.Sprintf("%016x", xxhash.Sum64String(x.View+x.States[0]+x.from))
			found = true
		}
	}
	return found
}
