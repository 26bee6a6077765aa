// Package keytypes stops a pipeline in YAML if a join or a lookup compares numbers with strings of digits.
//
// An untyped 7 does not match "7". The two keys are in different shards, and can arrive in different runs, so no operator
// sees both. A state therefore remembers the kinds of values that each side has had. The decision then does not depend on
// batches, partitions, restarts or workers.
//
// # Stored layout
//
// The state has a row for each Pair, under the step and the names of its fields. The value is the Kinds of each side, in
// one byte each. A delta has the same form.
package keytypes

import (
	"fmt"
	"slices"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/op/opstate"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/state"
)

const stateName = "_key_types"

// Remedy says what to do about keys that differ only in their types.
const Remedy = "convert the keys to one type with string() or int(), or declare the same type for both under types"

// Pair is a column of the key of a join or a lookup.
type Pair struct {
	Step  string
	Names [2]string // the field of each side, as a message names it
	// Watched has the kinds that each side can have, and that the other side can conflict with.
	Watched [2]Kinds

	slot int // set by Install
}

func (p *Pair) key() []byte {
	return value.AppendKeyString(value.AppendKeyString(value.AppendKeyString(nil, p.Step), p.Names[0]), p.Names[1])
}

// Install adds the exchange that checks the pairs to a finished plan.
func Install(p *plan.Plan, pairs []*Pair) {
	if len(pairs) == 0 {
		return
	}
	byKey := map[string]*Pair{}
	for _, pair := range pairs {
		pair.slot = len(p.Exchanges)
		byKey[string(pair.key())] = pair
	}
	columns := []state.Column{{Name: "step", Type: "string"}, {Name: "left", Type: "string"}, {Name: "right", Type: "string"}}
	e := plan.NewExchange(stateName, nil)
	e.Kind = &plan.Process{
		State:       &plan.State{Clock: plan.ClockBatch, Schema: state.Schema{Name: stateName, Kind: "opaque", Key: columns}},
		NewOperator: func() plan.Operator { return &operator{pairs: byKey} },
	}
	e.Helper = true
	p.Exchanges = append(slices.Clip(p.Exchanges), e)
}

type operator struct {
	plan.HoldsNothing
	opstate.NoTimers
	pairs map[string]*Pair // by key
}

// Key implements plan.Operator.
func (o *operator) Key(_ *plan.KeyContext, key, old []byte, deltas [][]byte) (_ []byte, keep bool, _ error) {
	pair := o.pairs[string(key)]
	seen := make([]byte, 2)
	copy(seen, old)
	for _, d := range deltas {
		seen[0] |= d[0]
		seen[1] |= d[1]
	}
	// An edit may have declared a type since the kinds were stored.
	left := Kinds(seen[0]) & pair.Watched[0]
	right := Kinds(seen[1]) & pair.Watched[1]
	switch {
	case left&numbers != 0 && right&digits != 0:
		return nil, false, conflict(pair, 0)
	case left&digits != 0 && right&numbers != 0:
		return nil, false, conflict(pair, 1)
	}
	return seen, true, nil
}

// conflict returns the error for a pair that has numbers on the given side. It is not about one record, so no policy
// skips that.
func conflict(p *Pair, side int) error {
	cause := fmt.Errorf(`%s has numbers and %s has strings of digits, but keys such as 7 and "7" do not match`,
		p.Names[side], p.Names[1-side])
	return batch.NewError(batch.Permanent, batch.CodeBadRecord, p.Step, cause, Remedy)
}

// DescribeRetention implements plan.RetentionDescriber.
func (*operator) DescribeRetention() (waiting, output string) {
	return "the types that the untyped keys of joins and lookups have had", ""
}
