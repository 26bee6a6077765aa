package view

import (
	"bytes"
	"encoding/binary"
	"slices"

	"github.com/tridentd/tridentd/internal/op/opstate"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/state"
)

// Index describes an index of a view.
type Index struct {
	Name, State string
	Columns     []IndexColumn
}

// Schema returns the schema of the index's state.
func (x *Index) Schema() state.Schema { return state.Schema{Name: x.State, Kind: "opaque"} }

// AddIndexes makes a plan maintain the indexes of one of its views. Indexes with the same state share an exchange.
func AddIndexes(p *plan.Plan, name string, indexes []Index) {
	at := slices.IndexFunc(p.Exchanges, func(e *plan.Exchange) bool {
		return e.OutputState() != nil && e.OutputState().Schema.Name == name
	})
	e := p.Exchanges[at]
	rows := e.OutputState().Schema
	bySlot := map[int]Index{}
	for i, x := range indexes {
		p.Indexes[name] = append(p.Indexes[name], x.describe(rows))
		if slices.ContainsFunc(indexes[:i], func(earlier Index) bool { return earlier.State == x.State }) {
			continue
		}
		bySlot[len(p.Exchanges)] = x
		p.Exchanges = append(p.Exchanges, x.exchange(p, at))
	}
	e.Next = func() plan.StageTask { return noRows{} }
	withoutIndexes := e.Process().NewOperator
	e.Process().NewOperator = func() plan.Operator {
		o := withoutIndexes().(*operator)
		for slot, x := range bySlot { // order: each index has its own exchange
			o.indexes = append(o.indexes, &indexFeed{slot: slot, encoder: newIndexEncoder(rows, x.Columns)})
		}
		return o
	}
}

func (x *Index) describe(rows state.Schema) plan.Index {
	described := plan.Index{Name: x.Name, State: x.State}
	for _, c := range x.Columns {
		described.Columns = append(described.Columns, c.IndexColumn)
	}
	described.NewEncoder = func(shards int) plan.IndexEncoder {
		encoder := newIndexEncoder(rows, x.Columns)
		_, prefix := IndexPrefix(shards)
		var key, val []byte
		return func(rowKey, rowValue []byte) (_, _ []byte, err error) {
			key, err = encoder.appendKey(append(key[:0], prefix...), rowKey, rowValue)
			val = appendIndexed(val[:0], rowKey, rowValue)
			return key, val, err
		}
	}
	return described
}

// exchange returns the exchange that stores the index. The view has the given slot.
func (x *Index) exchange(p *plan.Plan, view int) *plan.Exchange {
	e := plan.NewExchange("index "+x.Name, nil)
	if slices.ContainsFunc(p.Exchanges, func(other *plan.Exchange) bool { return other.Name == e.Name }) {
		e.Name = x.State // an index in another schema can have the same name
	}
	e.Upstream = &plan.Upstream{Exchanges: []int{view}}
	e.Kind = &plan.Process{
		State: &plan.State{Schema: x.Schema()}, IndexOnly: true, Changes: plan.Consolidated,
		NewOperator: func() plan.Operator { return indexOperator{} },
	}
	return e
}

// noRows is the stage after a view with indexes. The operator emits nothing, but needs a stage to send deltas.
type noRows struct{}

func (noRows) Begin(*plan.TaskContext) error { return nil }
func (noRows) Row(_, _ []byte) error         { return nil }
func (noRows) End() error                    { return nil }

// keyLengthSize is the size of the number that ends the row of a change to an index. The row begins with the key, so
// that the changes are applied in key order. Then comes the value, and then the length of the key.
const keyLengthSize = 4

// indexFeed sends the changes of a view to the exchange of one index. A batch has at most one for each key of the
// index.
type indexFeed struct {
	slot           int
	encoder        *indexEncoder
	was, is, delta []byte
}

// update sends the change of one row. A nil value means that the row does not exist.
func (f *indexFeed) update(c *plan.KeyContext, key, old, row []byte) (err error) {
	f.was, f.is = f.was[:0], f.is[:0]
	if old != nil {
		f.was, err = f.encoder.appendKey(f.was, key, old)
	}
	if row != nil && err == nil {
		f.is, err = f.encoder.appendKey(f.is, key, row)
	}
	if old != nil && err == nil && !bytes.Equal(f.was, f.is) {
		err = f.send(c, f.was, len(f.was), -1)
	}
	if row == nil || err != nil {
		return err
	}
	keyLength := len(f.is)
	f.is = appendIndexed(f.is, key, row)
	return f.send(c, f.is, keyLength, 1)
}

func (f *indexFeed) send(c *plan.KeyContext, row []byte, keyLength int, weight int64) error {
	row = binary.BigEndian.AppendUint32(row, uint32(keyLength))
	f.delta = plan.Change{Row: row, Weight: weight}.Append(f.delta[:0])
	return c.Send(f.slot, []byte{}, f.delta)
}

// indexOperator stores the rows of an index. It has only the empty key.
type indexOperator struct {
	plan.HoldsNothing
	opstate.NoTimers
}

// Key implements plan.Operator.
func (indexOperator) Key(c *plan.KeyContext, _, _ []byte, _ [][]byte) (_ []byte, keep bool, _ error) {
	rows := c.Index.Part(0)
	for change := range c.Changes.All() {
		end := len(change.Row) - keyLengthSize
		keyLength := binary.BigEndian.Uint32(change.Row[end:])
		if change.Retracts() {
			rows.Delete(change.Row[:keyLength])
		} else {
			rows.Set(change.Row[:keyLength], change.Row[keyLength:end])
		}
	}
	return nil, false, nil
}

// DescribeRetention implements plan.RetentionDescriber.
func (indexOperator) DescribeRetention() (rows, output string) {
	return "the rows of a view, in the order of an index", ""
}
