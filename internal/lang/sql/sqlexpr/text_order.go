package sqlexpr

import (
	"slices"

	"github.com/tridentd/tridentd/internal/compile/sqlfunc"
)

// A database can order texts by another collation than the pipeline. The Binder notes whether a query could tell the
// difference.

// OrdersText reports whether a result depends on the order of texts for which the query names no collation.
func (b *Binder) OrdersText() bool { return b.ordersText }

// NoteOrder notes that a result depends on the order among some values.
func (b *Binder) NoteOrder(values ...sqlfunc.Value) {
	isText := func(v sqlfunc.Value) bool {
		return v.Type.Kind == sqlfunc.Text.Kind || v.Type.Kind == sqlfunc.Char.Kind
	}
	isCollated := func(v sqlfunc.Value) bool { return v.Collated }
	if slices.ContainsFunc(values, isText) && !slices.ContainsFunc(values, isCollated) {
		b.ordersText = true
	}
}

// noteOperator is NoteOrder for the operands of any operator or function.
func (b *Binder) noteOperator(name string, operands ...sqlfunc.Value) {
	if name == "<" || name == "<=" || name == ">" || name == ">=" {
		b.NoteOrder(operands...)
	}
}

// noteAggregate is NoteOrder for a call of an aggregate. A list of distinct values is sorted by them.
func (b *Binder) noteAggregate(c sqlfunc.AggregateCall, makesList bool) {
	for _, key := range c.Order {
		b.NoteOrder(key.Value)
	}
	if len(c.Args) > 0 && (c.Name == "min" || c.Name == "max" || c.Distinct && makesList) {
		b.NoteOrder(c.Args[0])
	}
}
