// Package keycheck stops a pipeline before a tombstone can delete the wrong row of a table in SQL, or miss its row.
//
// That can happen once the table has had both a tombstone and a record whose key is not its primary key. A state
// remembers the first of each, so the decision does not depend on batches, partitions, restarts or workers.
//
// # Stored layout
//
// The state plan.RecordKeysState has at most one row, under the empty key. It holds a Finding as a byte, and then the
// record's place as text. A delta has the same form.
package keycheck

import (
	"fmt"
	"slices"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/cmdline"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/op/opstate"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/state"
)

// Finding is a kind of record.
type Finding byte

// The findings. A table may have only one of them.
const (
	Tombstone Finding = iota
	OtherKey          // a record with a value, whose key is not its primary key
)

// Install adds the exchange that checks a table to a finished plan, and returns its slot.
func Install(p *plan.Plan, table string) (slot int) {
	name := plan.RecordKeysState(table)
	e := plan.NewExchange(name, nil)
	e.Kind = &plan.Process{
		State:       &plan.State{Clock: plan.ClockBatch, Schema: state.Schema{Name: name, Kind: "opaque"}},
		NewOperator: func() plan.Operator { return &operator{table: table} },
	}
	e.Upstream = new(plan.Upstream)
	e.Helper = true
	p.Exchanges = append(slices.Clip(p.Exchanges), e)
	return len(p.Exchanges) - 1
}

// Reporter sends the first record of each Finding that a source task sees in a batch.
type Reporter struct {
	slot     int
	tc       *plan.TaskContext
	reported [2]bool // by Finding
}

// NewReporter returns a Reporter for the exchange with the given slot.
func NewReporter(slot int) *Reporter { return &Reporter{slot: slot} }

// Begin starts a batch.
func (r *Reporter) Begin(tc *plan.TaskContext) { *r = Reporter{slot: r.slot, tc: tc} }

// HasReported reports whether the task has sent a finding in this batch.
func (r *Reporter) HasReported(f Finding) bool { return r.reported[f] }

// Report notes the record at an offset of the task's partition.
func (r *Reporter) Report(f Finding, offset int64) error {
	if r.reported[f] {
		return nil
	}
	r.reported[f] = true
	delta := fmt.Appendf([]byte{byte(f)}, "offset %d of %v", offset, r.tc.Partition)
	return r.tc.Out[r.slot].Add([]byte{}, delta)
}

type operator struct {
	plan.HoldsNothing
	opstate.NoTimers
	table string
}

// Key implements plan.Operator.
func (o *operator) Key(_ *plan.KeyContext, _, old []byte, deltas [][]byte) (_ []byte, keep bool, _ error) {
	first := old
	for _, d := range deltas {
		switch {
		case len(first) == 0:
			first = slices.Clone(d)
		case d[0] == first[0]:
		case Finding(d[0]) == Tombstone:
			return nil, false, o.conflict(d[1:], first[1:])
		default:
			return nil, false, o.conflict(first[1:], d[1:])
		}
	}
	return first, len(first) > 0, nil
}

// conflict returns the error for the records at two places.
func (o *operator) conflict(tombstone, otherKey []byte) error {
	cause := fmt.Errorf("tombstones, such as that at %s, could delete the wrong row or miss theirs: "+
		"the key of the record at %s differs from the primary key in its value", tombstone, otherKey)
	remedy := phrase.Of("make the PRIMARY KEY what the records are keyed by, such as the column _key text, or name the "+
		"format of the keys, as in decode_key = 'json' or 'kafka', and %s; or add the option "+
		"tombstone_keys = 'reject' to make tombstones bad records, or 'trust' to delete by their keys anyway",
		cmdline.Migrate.With(cmdline.Rebuild.Set(o.table)).Run())
	return phrase.NewError(batch.Permanent, batch.CodeBadRecord, "table "+o.table, cause, remedy)
}

// DescribeRetention implements plan.RetentionDescriber.
func (*operator) DescribeRetention() (waiting, output string) {
	return "one row, which says whether the records are keyed by the primary key", ""
}
