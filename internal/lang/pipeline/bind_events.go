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

// PartitionBy ends a path at an operator, whose tasks get the rows by the listed fields. by may be nil.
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

// KeyBy is PartitionBy for an operator whose key consists of those fields. Conflicting types are reported at the given
// position.
func (b *Binder) KeyBy(op rel.Operator, by *setting.Node, e *bind.Env, end rel.Exit, at diag.Pos) *rel.Input {
	x := op.Base()
	first := len(x.Inputs) == 0
	in := b.PartitionBy(op, by, e, end)
	for i, name := range by.Texts() {
		f, ok := e.Scope.Lookup(name)
		if !ok { // it has been reported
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

// CheckOperationField checks that the rows of a path do not yet have the field that takes the operation of an event.
func (b *Binder) CheckOperationField(name string, e *bind.Env, at diag.Pos) {
	if _, taken := e.Scope.Declared(name); taken {
		b.Add(at, "choose another name for op", "the rows already have a field %s", name)
	}
}

// AddEventsInput ends a path at an operator that makes events. key lists the fields that identify a row, and may be
// nil.
func (b *Binder) AddEventsInput(op *rel.Events, key *setting.Node, e *bind.Env, end rel.Exit, at diag.Pos) {
	b.KeyBy(op, key, e, end, at)
	if key != nil && e.Rows().Updating() {
		op.State = &rel.State{Name: op.Retained}
	}
}

// AfterEvents returns the fields of the events of an operator that has all its inputs. opField takes their operation.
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

// DescribeEvents returns the line that describes that operator for people. step is its EventsText.
func DescribeEvents(x *stages.Operator, step string) string {
	if x.State != nil {
		return DescribeStateful(x, step)
	}
	return DescribeStateless(x, step, fmt.Sprintf("%d shards", plan.DefaultShards))
}
