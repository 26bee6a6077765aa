package replica

import (
	"bytes"
	"errors"
	"fmt"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/cmdline"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/op/opstate"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/state"
)

// operator applies the deltas of each key. The rows are its output.
type operator struct {
	plan.HoldsNothing
	opstate.NoTimers
	table *Table
	rows  *plan.State

	shards    int
	truncated uint64 // the turn of the batch's last truncate, or 0

	// The row of the current key is in row, or in cells while it is patched.
	row     []byte
	exists  bool
	patched bool
	cells   cells
}

// BeginShard implements plan.Segmenting. A shard has no timer.
func (o *operator) BeginShard(_ *plan.KeyContext, load plan.ShardLoad) (timer []byte, wake int64, _ error) {
	o.shards, o.truncated = load.Shards, 0
	return nil, plan.NoWake, nil
}

// EndShard implements plan.Segmenting.
func (*operator) EndShard(*plan.KeyContext) int64 { return plan.NoWake }

// Key implements plan.Operator. The empty key, which comes first, takes a truncate.
func (o *operator) Key(c *plan.KeyContext, key, _ []byte, _ [][]byte) (_ []byte, keep bool, _ error) {
	if len(key) == 0 {
		return o.truncate(c)
	}
	stored, existed, err := c.Output.Get(key)
	if err != nil {
		return nil, false, err
	}
	o.row = o.row[:0]
	o.exists = existed && o.truncated == 0
	o.patched = false
	if o.exists {
		o.row = append(o.row, stored...)
	}
	for change := range c.Changes.All() {
		if err := o.apply(readDelta(change.Row)); err != nil {
			return nil, false, err
		}
	}
	if o.patched {
		if err := o.finishPatches(c, key); err != nil {
			return nil, false, err
		}
	}
	if o.exists == existed && (!existed || bytes.Equal(o.row, stored)) {
		return nil, false, nil
	}
	return nil, false, o.publish(c, key, stored, existed)
}

// truncate makes the batch visit every row of the shard. It returns the row of the operator's own state after a load.
func (o *operator) truncate(c *plan.KeyContext) (load []byte, keep bool, _ error) {
	for change := range c.Changes.All() {
		d := readDelta(change.Row)
		o.truncated, load = d.turn, bytes.Clone(d.body)
	}
	keep = len(load) > 0 && c.Shard == state.ShardOf(nil, o.shards)
	if o.truncated == 0 {
		return load, keep, nil
	}
	return load, keep, c.Output.(plan.SweepOutput).Sweep()
}

func (o *operator) apply(d delta) error {
	switch {
	case d.turn < o.truncated:
	case d.kind == kindSet:
		o.row = append(o.row[:0], d.body...)
		o.exists = true
		o.patched = false
	case d.kind == kindRemove:
		o.row = o.row[:0]
		o.exists = false
		o.patched = false
	case o.patched:
		return o.cells.apply(d)
	case d.kind == kindPatch:
		o.exists, o.patched = true, true
		return errors.Join(o.cells.set(o.row, len(o.table.Values)), o.cells.apply(d))
	}
	return nil
}

// finishPatches builds o.row from o.cells. A value can be unknown only if an earlier record of the row was rejected.
func (o *operator) finishPatches(c *plan.KeyContext, key []byte) error {
	var unknown int
	o.row, unknown = o.cells.appendRow(o.row[:0])
	if unknown < 0 {
		return nil
	}
	o.exists = false
	cause := fmt.Sprintf("an update has not sent the large value of column %s again, and the table lacks the old row",
		o.table.Values[unknown].Name)
	step := "table " + o.table.Name
	text := value.KeyText(key)
	row := plan.NameRow("key "+text, plan.Rejected{
		Kind: plan.RejectBad, Step: step, Key: []byte(text), Cause: cause, Remedy: copyAgain.Spell(c.Speller),
	})
	if c.OnBad == plan.Stop {
		return phrase.NewError(batch.Permanent, batch.CodeBadRecord, step, errors.New(row.Cause), copyAgain)
	}
	c.Reject(row)
	return nil
}

// copyAgain is the remedy for a table that lacks a row which the database has.
var copyAgain = phrase.Of("copy the table again %s", cmdline.Resync.By())

// publish retracts the old row of a key that has changed, and writes and emits the new one.
func (o *operator) publish(c *plan.KeyContext, key, old []byte, existed bool) error {
	if existed && o.exists && c.Replace != nil {
		c.Output.Put(key, o.row)
		return c.Replace(old, o.row)
	}
	if existed && c.Retract != nil {
		if err := c.Retract(nonNil(old)); err != nil {
			return err
		}
	}
	var row []byte
	needs := plan.EmitDeletes
	if o.exists {
		row, needs = nonNil(o.row), plan.EmitUpdates
		c.Output.Put(key, row)
	} else {
		c.Output.Delete(key)
	}
	if o.rows.Emit&needs == 0 {
		return nil
	}
	return c.Emit(row)
}

// nonNil returns a row that has no values as an empty slice, because nil stands for no row.
func nonNil(row []byte) []byte {
	if row == nil {
		return []byte{}
	}
	return row
}

// Grows implements plan.Growing.
func (*operator) Grows(bool) string { return "grows with the rows of the database's table" }

// DescribeRetention implements plan.RetentionDescriber.
func (*operator) DescribeRetention() (waiting, output string) {
	return "the names of the loaded columns", "until the row is deleted"
}
