package pipeline

import (
	"slices"

	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/compile/rel"
	"github.com/tridentd/tridentd/internal/lang/bind"
	"github.com/tridentd/tridentd/internal/lang/decl"
	"github.com/tridentd/tridentd/window"
)

// This file keeps a sink from missing the deletes of its stream.

// checkDeletes handles a sink that gets rows which can be deleted, and whose settings do not say what happens then. If it
// has a key, it is added to b.needUpserts. Otherwise it is a mistake.
func (b *Binder) checkDeletes(s *decl.Sink, e *bind.Env) {
	if s.Connector == "" || s.SettlesDeletes() || !b.canDelete(e.Node, s) {
		return
	}
	if s.HasUpsertKey() {
		b.needUpserts = append(b.needUpserts, s.Name)
		return
	}
	advice := phrase.Of("%s to write each insert and delete as a row, or %s to write only new and changed rows",
		phrase.Set(phrase.Option("changes.op", "op")), phrase.Set(phrase.Option("changes", decl.NewValues)))
	if s.CanUpsert() {
		advice = phrase.Of("add key: to the settings of %s; or %s", s.Connector, advice)
	}
	b.Advise(s.At, advice, "%s would miss the deletes of %s, whose rows can leave its stream",
		s.Label(), ProducerNames(e.Rows().Producers))
}

// canDelete reports whether a row on its way from a node to a sink can be retracted without a replacement, other than by
// expiry.
func (b *Binder) canDelete(n rel.Node, to *decl.Sink) bool {
	if !b.Builder.Of(n).Updating() {
		return false
	}
	switch n := n.(type) {
	case *rel.Filter:
		return !b.testsOnlyKey(n) || b.canDelete(n.From, to)
	case *rel.Unnest:
		return true
	case rel.RowStep:
		return b.canDelete(n.Own().From, to)
	case rel.Operator:
		return b.operatorDeletes(n, to)
	}
	return true
}

// testsOnlyKey reports whether a filter decides alike for all versions of a row.
func (b *Binder) testsOnlyKey(f *rel.Filter) bool {
	rows := b.Builder.Of(f.From)
	canChange := func(c rel.ColumnID) bool { return !slices.Contains(rows.Key, c) }
	return rows.Unique && f.Condition.Deterministic() && !slices.ContainsFunc(f.Condition.Columns(), canChange)
}

// operatorDeletes is canDelete for an operator whose results are updating.
func (b *Binder) operatorDeletes(op rel.Operator, to *decl.Sink) bool {
	inputs := op.Base().Inputs
	if rel.Forwards(op) {
		return slices.ContainsFunc(inputs, func(in *rel.Input) bool { return b.canDelete(in.From, to) })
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
