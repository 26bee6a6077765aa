package yaml

import (
	"fmt"
	"strings"

	"github.com/tridentd/tridentd/internal/base/types"
	"github.com/tridentd/tridentd/internal/compile/rel"
	"github.com/tridentd/tridentd/internal/compile/stages"
	"github.com/tridentd/tridentd/internal/lang/bind"
	"github.com/tridentd/tridentd/internal/plan"
)

// This file binds the operator that turns the updates of a stream into events, which sinks with `changes` read.

// partitionBy ends a path at an operator, whose tasks get the rows by the listed fields. by may be nil.
func (b *binder) partitionBy(op rel.Operator, by *node, e *bind.Env, end rel.Exit) *rel.Input {
	in := e.Send(end, op, 0)
	if by == nil {
		return in
	}
	for _, n := range by.list {
		f, ok := e.Column(n.text)
		if !ok {
			b.add(n.at, keyHint(n.text, e), "there is no field %s here", n.text)
		}
		in.Key = append(in.Key, f.ID)
	}
	return in
}

// keyBy is partitionBy for an operator whose key consists of those fields. It reports conflicting types at at.
func (b *binder) keyBy(op rel.Operator, by *node, e *bind.Env, end rel.Exit, at pos) *rel.Input {
	x := op.Base()
	first := len(x.Inputs) == 0
	in := b.partitionBy(op, by, e, end)
	for i, name := range by.texts() {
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

// checkOperationField checks that the rows of a path do not yet have the field that takes the operation of an event.
func (b *binder) checkOperationField(name string, e *bind.Env, at pos) {
	if _, taken := e.Scope.Declared(name); taken {
		b.add(at, "choose another name for op", "the rows already have a field %s", name)
	}
}

// addEventsInput ends a path at an operator that makes events. key lists the fields that identify a row, and may be nil.
func (b *binder) addEventsInput(op *rel.Events, key *node, e *bind.Env, end rel.Exit, at pos) {
	b.keyBy(op, key, e, end, at)
	if key != nil && e.Rows().Updating() {
		op.State = &rel.State{Name: op.Retained}
	}
}

// afterEvents returns the fields of the events of an operator that has all its inputs. opField takes their operation.
func (b *binder) afterEvents(op *rel.Events, opField string) *bind.Env {
	return b.b.AfterShuffle(op, "", nil, types.Field{Name: opField, Type: types.String.NotNull()})
}

// eventsText returns the plan text of the step that makes events.
func eventsText(opField string, key *node) string {
	if key == nil {
		return "to_events " + opField
	}
	return "to_events " + opField + " by " + strings.Join(key.texts(), ", ")
}

// describeEvents returns the line that describes that operator for people. step is its eventsText.
func describeEvents(x *stages.Operator, step string) string {
	if x.State != nil {
		return describeStateful(x, step)
	}
	return describeStateless(x, step, fmt.Sprintf("%d shards", plan.DefaultShards))
}
