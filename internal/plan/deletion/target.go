// Package deletion decides which state of a plan loses the keys that a user deletes, and which states lose them when a
// changed plan repeats that batch. Package compute deletes them.
package deletion

import (
	"slices"

	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/state"
	"github.com/tridentd/tridentd/txstate"
)

// Target is a state from which keys can be deleted.
type Target struct {
	Schema state.Schema
	// Names has the state itself, and then the views through which users can delete its keys.
	Names []txstate.KeyNames
	// Serves names the views and sinks that use the state, if it is an operator in SQL.
	Serves []string
}

// targetOf returns the target whose rows an exchange holds, or nil.
func targetOf(p *plan.Plan, e *plan.Exchange) *Target {
	if e.Deletable == nil || e.Rows().Schema.Name != e.Deletable.State || len(e.Rows().Schema.Key) == 0 {
		return nil
	}
	schema := e.Rows().Schema
	t := &Target{Schema: schema, Names: []txstate.KeyNames{{Of: schema.Name, Columns: ColumnNames(schema.Key)}}}
	for _, view := range e.Deletable.Views {
		if !readsAny(p.Outline, view.Of, e.Deletable.Views) {
			t.Names = append(t.Names, view)
		}
	}
	return t
}

// readsAny reports whether a view reads one of some views, directly or not. Deleting its row would surprisingly change
// that view too.
func readsAny(o *plan.Outline, view string, views []txstate.KeyNames) bool {
	reached := []string{view}
	for i := 0; i < len(reached); i++ {
		if r := o.Relation(reached[i]); r != nil {
			reached = appendNew(reached, r.Reads...)
		}
	}
	return slices.ContainsFunc(views, func(v txstate.KeyNames) bool { return slices.Contains(reached[1:], v.Of) })
}

func appendNew(list []string, names ...string) []string {
	for _, name := range names {
		if !slices.Contains(list, name) {
			list = append(list, name)
		}
	}
	return list
}

// Find returns the target that has a name, or nil. Refusal then explains why there is none.
func Find(p *plan.Plan, name string) *Target {
	for _, e := range p.Exchanges {
		if t := targetOf(p, e); t != nil && t.columnsOf(name) != nil {
			if x := p.Outline.InternalOf(e.Name); x != nil && x.Role != "" {
				t.Serves = x.Serves
			}
			return t
		}
	}
	return nil
}

func (t *Target) columnsOf(name string) []string {
	for _, n := range t.Names {
		if n.Of == name {
			return n.Columns
		}
	}
	return nil
}

// ColumnNames returns the name of each column.
func ColumnNames(columns []state.Column) (names []string) {
	for _, c := range columns {
		names = append(names, c.Name)
	}
	return names
}

// Order returns the position in columns of each key column of the target, as the named state or view calls it. It
// returns nil unless they are the same columns, with the same types.
func (t *Target) Order(name string, columns []state.Column) (order []int) {
	own := t.columnsOf(name)
	if len(own) != len(columns) {
		return nil
	}
	if slices.Equal(own, ColumnNames(columns)) { // the names need not be distinct
		for i := range own {
			order = append(order, i)
		}
	} else {
		for _, column := range own {
			order = append(order, slices.Index(ColumnNames(columns), column))
		}
	}
	for i, at := range order {
		if at < 0 || columns[at].Type != t.Schema.Key[i].Type {
			return nil
		}
	}
	return order
}

// Reorder returns an encoded key with its columns in a result of Target.Order. The key must be valid.
func Reorder(key string, order []int) string {
	var columns [][]byte
	for rest := []byte(key); len(columns) < len(order); {
		_, after, _ := value.ViewKey(rest)
		columns = append(columns, rest[:len(rest)-len(after)])
		rest = after
	}
	var reordered []byte
	for _, at := range order {
		reordered = append(reordered, columns[at]...)
	}
	return string(reordered)
}

// Delete returns the deletion of some encoded keys.
func (t *Target) Delete(keys []string) txstate.Deletion {
	d := txstate.Deletion{State: t.Schema.Name, Keys: slices.Compact(slices.Sorted(slices.Values(keys)))}
	d.Names = slices.Clone(t.Names)
	for _, view := range t.Serves {
		if t.columnsOf(view) == nil {
			d.Names = append(d.Names, txstate.KeyNames{Of: view})
		}
	}
	for _, c := range t.Schema.Key {
		d.Types = append(d.Types, c.Type)
	}
	return d
}
