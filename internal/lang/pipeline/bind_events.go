package pipeline

import (
	"fmt"
	"strings"

	"github.com/tridentd/tridentd/internal/base/types"
	"github.com/tridentd/tridentd/internal/compile/rel"
	"github.com/tridentd/tridentd/internal/compile/stages"
	"github.com/tridentd/tridentd/internal/lang/bind"
	"github.com/tridentd/tridentd/internal/lang/diag"
	"github.com/tridentd/tridentd/internal/lang/setting"
	"github.com/tridentd/tridentd/internal/plan"
)

// This file binds the operator that turns the updates of a stream into events, which sinks with `changes` read.

// PartitionBy makes the rows of e an input of op, partitioned among its tasks by the fields that by lists. by may be
// nil.
func (b *Binder) PartitionBy(op rel.Operator, by *setting.Node, e *bind.Env, end rel.Exit) *rel.Input {
	in := e.Send(end, op, 0)
	if by == nil {
		return in
	}
	for _, n := range by.List {
		f, ok := e.Column(n.Text)
		if !ok {
			b.Add(n.At, KeyHint(n.Text, e), "there is no field %s here", n.Text)
		}
		in.Key = append(in.Key, f.ID)
	}
	return in
}

// KeyBy is like PartitionBy, and also makes the listed fields the operator's key. If an earlier input gave a field a
// conflicting type, it reports that at the position at.
func (b *Binder) KeyBy(op rel.Operator, by *setting.Node, e *bind.Env, end rel.Exit, at diag.Pos) *rel.Input {
	x := op.Base()
	first := len(x.Inputs) == 0
	in := b.PartitionBy(op, by, e, end)
	for i, name := range by.Texts() {
		f, ok := e.Scope.Lookup(name)
		if !ok { // PartitionBy has reported the missing field
			f.Type = types.Any
		}
		if first {
			x.Key = append(x.Key, types.Field{Name: name, Type: f.Type})
		} else {
			b.merge(at, &x.Key[i], f.Type)
		}
	}
	return in
}

// CheckOperationField reports an error if the rows already have a field with the name that was chosen for the operation
// of each event.
func (b *Binder) CheckOperationField(name string, e *bind.Env, at diag.Pos) {
	if _, taken := e.Scope.Declared(name); taken {
		b.Add(at, "choose another name for op", "the rows already have a field %s", name)
	}
}

// AddEventsInput makes the rows of e an input of op, which turns updates into events. key lists the fields that
// identify a row, and may be nil.
func (b *Binder) AddEventsInput(op *rel.Events, key *setting.Node, e *bind.Env, end rel.Exit, at diag.Pos) {
	b.KeyBy(op, key, e, end, at)
	if key != nil && e.Rows().Updating() {
		op.State = &rel.State{Name: op.Retained}
	}
}

// AfterEvents returns the environment of the events that op emits, in which the field opField holds each event's
// operation. Call it after all inputs of op have been added.
func (b *Binder) AfterEvents(op *rel.Events, opField string) *bind.Env {
	return b.Builder.AfterShuffle(op, "", nil, types.Field{Name: opField, Type: types.String.NotNull()})
}

// EventsText returns the plan text of the step that makes events.
func EventsText(opField string, key *setting.Node) string {
	if key == nil {
		return "to_events " + opField
	}
	return "to_events " + opField + " by " + strings.Join(key.Texts(), ", ")
}

// DescribeEvents returns a readable line about an operator that turns updates into events. step is the result of
// EventsText.
func DescribeEvents(x *stages.Operator, step string) string {
	if x.State != nil {
		return DescribeStateful(x, step)
	}
	return DescribeStateless(x, step, fmt.Sprintf("%d shards", plan.DefaultShards))
}
