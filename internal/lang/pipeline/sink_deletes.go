package pipeline

import (
	"slices"

	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/compile/rel"
	"github.com/tridentd/tridentd/internal/lang/decl"
	"github.com/tridentd/tridentd/window"
)

// This file keeps a sink from missing the deletes of its stream.

// checkDeletes handles a sink whose settings do not say what happens if a row is deleted or gets another key. If that can
// happen, a sink with a key is added to b.needUpserts, and one without is a mistake.
func (b *Binder) checkDeletes(s *decl.Sink, w *rel.Write) {
	if s.Connector == "" || s.SettlesDeletes() {
		return
	}
	deletes := b.canDelete(w.From, s)
	if s.HasUpsertKey() && (deletes || b.isOtherKey(w.From, destinationKey(s, w))) {
		b.needUpserts = append(b.needUpserts, s.Name)
		return
	}
	producers := b.Builder.Of(w.From).Producers
	if !deletes {
		// Without this row, the sink's reader would keep the last total after all input has been retracted.
		w.TakesEmptyTotal = slices.ContainsFunc(producers, b.Builder.Retracted)
		return
	}
	advice := phrase.Of("%s to write each insert and delete as a row, or %s to write only new and changed rows",
		phrase.Set(phrase.Option("changes.op", "op")), phrase.Set(phrase.Option("changes", decl.NewValues)))
	if s.CanUpsert() {
		advice = phrase.Of("add key: to the settings of %s; or %s", s.Connector, advice)
	}
	b.Advise(s.At, advice, "%s would miss the deletes of %s, whose rows can leave its stream",
		s.Label(), ProducerNames(producers))
}

// canDelete reports whether a row on its way from a node to a sink can be retracted without a replacement, other than by
// expiry.
func (b *Binder) canDelete(n rel.Node, to *decl.Sink) bool {
	if !b.Builder.Of(n).Updating() {
		return false
	}
	switch n := n.(type) {
	case *rel.Filter:
		return !b.keyDecides(n.From, inputsOf(n.Condition)) || b.canDelete(n.From, to)
	case *rel.TableLookup:
		return n.Inner && !b.keyDecides(n.From, inputsOf(n.Key)) || b.canDelete(n.From, to)
	case *rel.Unnest:
		return true
	case rel.RowStep:
		return b.canDelete(n.Own().From, to)
	case rel.Operator:
		return b.operatorDeletes(n, to)
	default:
		return true
	}
}

// keyDecides reports whether the columns belong to the key of a node's rows, so that a test of them has the same result for
// all versions of a row.
func (b *Binder) keyDecides(n rel.Node, columns []rel.ColumnID) bool {
	rows := b.Builder.Of(n)
	return rows.Unique && containsAll(rows.Key, columns)
}

// operatorDeletes is canDelete for an operator whose results are updating.
func (b *Binder) operatorDeletes(op rel.Operator, to *decl.Sink) bool {
	inputs := op.Base().Inputs
	if rel.Forwards(op) {
		lookup, isLookup := op.(*rel.StateLookup)
		filters := isLookup && !lookup.Outer[0]
		return slices.ContainsFunc(inputs, func(in *rel.Input) bool {
			return b.canDelete(in.From, to) || filters && b.Builder.Of(in.From).Updating() && !b.keyDecides(in.From, in.Key)
		})
	}
	if b.Builder.Retracted(op) {
		// A total always has its row. A sink with a key must upsert nevertheless, to get that row when the input is empty.
		a, isAggregate := op.(*rel.Aggregate)
		return !isAggregate || !a.Total || to.HasUpsertKey()
	}
	switch op := op.(type) {
	case *rel.Aggregate: // a session is deleted when it is merged into another
		return op.Windows != nil && op.Windows.Shape.Kind() == window.OfSession
	case *rel.Latest:
		removes := slices.ContainsFunc(inputs, func(in *rel.Input) bool { return in.Remove != nil })
		return removes || op.Captured || op.Replicated || op.Tombstones && op.KeyWithoutValue
	case *rel.Over:
		return false
	default:
		return true
	}
}
