package cdc

import (
	"fmt"
	"slices"

	"github.com/cespare/xxhash/v2"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/format/debezium"
	"github.com/tridentd/tridentd/internal/op/opstate"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/state"
)

// A restarted connector repeats the end of a transaction, but perhaps not all of its events. The planner must therefore
// know which transactions have been applied, also after a restart of its own. plan.TransactionsState holds the latest
// ones as a ring for each partition of a transaction topic.

// RememberedOffsets is the size of that ring. A transaction takes two offsets.
const RememberedOffsets = 1 << 19

// AppliedCommit is a row of plan.TransactionsState.
type AppliedCommit struct {
	plan.Origin        // locates the record that ends the transaction
	ID          uint64 // see HashID
}

// HashID returns the form in which the ID of a transaction is remembered.
func HashID(id string) uint64 { return xxhash.Sum64String(id) }

// CommitsOf returns the prefix of the keys of a source's rows.
func CommitsOf(source string) []byte { return value.AppendKeyString(nil, source) }

func (c *AppliedCommit) appendKey(b []byte) []byte {
	b = value.AppendKeyString(value.AppendKeyString(b, c.Partition.Source), c.Partition.Topic)
	return value.AppendKeyInt(value.AppendKeyInt(b, int64(c.Partition.Number)), c.Offset%RememberedOffsets)
}

// ReadAppliedCommit decodes a row.
func ReadAppliedCommit(key, val []byte) (c AppliedCommit, err error) {
	var columns [3]value.Value
	for i := range columns {
		if columns[i], key, err = value.DecodeKey(key); err != nil {
			return c, err
		}
	}
	r := enc.NewReader(val)
	c.Partition = batch.Partition{Source: columns[0].Str(), Topic: columns[1].Str(), Number: int32(columns[2].Int())}
	c.Offset, c.ID = r.Varint(), r.Uint64()
	return c, r.Done()
}

// InstallTransactions makes the batches of a finished plan end at the commits of the given sources, by ID.
func InstallTransactions(p *plan.Plan, sources map[string]*debezium.Transactions) {
	slot := len(p.Exchanges)
	for _, s := range p.Sources {
		t := sources[s.ID]
		if t == nil {
			continue
		}
		i := slices.IndexFunc(p.Transactions, func(g *plan.Transactions) bool { return g.Commits == t.Commits })
		if i < 0 {
			i = len(p.Transactions)
			p.Transactions = append(p.Transactions, &plan.Transactions{Commits: t.Commits, Sources: map[string]*debezium.Transactions{}})
			commits := p.Sources[slices.IndexFunc(p.Sources, func(s *plan.Source) bool { return s.ID == t.Commits })]
			newTask := commits.NewTask
			commits.NewTask = func() plan.Task {
				return &commitTask{Task: newTask(), reader: debezium.NewTransactionReader(t.NewReader), slot: slot}
			}
		}
		p.Transactions[i].Sources[s.ID] = t
		p.Lines = append(slices.Clip(p.Lines), fmt.Sprintf("batches of source %s end at the commits in source %s", s.ID, t.Commits))
	}
	if len(p.Transactions) == 0 {
		return
	}
	commits := &plan.State{Clock: plan.ClockBatch, Schema: state.Schema{
		Name: plan.TransactionsState, Kind: "opaque",
		Key: []state.Column{
			{Name: "source", Type: "string"},
			{Name: "topic", Type: "string"},
			{Name: "partition", Type: "int"},
			{Name: "slot", Type: "int"},
		},
	}}
	e := plan.NewExchange(plan.TransactionsState, nil)
	e.Kind = &plan.Process{State: commits, NewOperator: func() plan.Operator { return lastCommit{} }}
	e.Upstream = new(plan.Upstream)
	p.Exchanges = append(slices.Clip(p.Exchanges), e)
}

// commitTask is the task of a transaction topic. It notes the commits, whatever else the pipeline does with the records.
type commitTask struct {
	plan.Task
	reader *debezium.TransactionReader
	slot   int
	tc     *plan.TaskContext
	buf    []byte
}

// Begin implements plan.Task.
func (t *commitTask) Begin(tc *plan.TaskContext) error {
	t.tc = tc
	t.reader.SetLookups(&tc.Lookups)
	return t.Task.Begin(tc)
}

// Process implements plan.Task.
func (t *commitTask) Process(c *batch.Chunk) error {
	for i := range c.Records {
		commit, err := t.reader.Commit(&c.Records[i])
		if err != nil {
			return err
		}
		if commit.ID == "" {
			continue
		}
		applied := AppliedCommit{plan.Origin{Partition: t.tc.Partition, Offset: c.Records[i].Offset}, HashID(commit.ID)}
		key := applied.appendKey(t.buf[:0])
		t.buf = enc.AppendUint64(enc.AppendVarint(key, applied.Offset), applied.ID)
		if err := t.tc.Out[t.slot].Add(key, t.buf[len(key):]); err != nil {
			return err
		}
	}
	return t.Task.Process(c)
}

// lastCommit is the operator of plan.TransactionsState. As an operator's own state, that is not digested, so a pipeline
// can begin or cease to follow transactions without a migration.
type lastCommit struct {
	plan.HoldsNothing
	opstate.NoTimers
}

// Key implements plan.Operator.
func (lastCommit) Key(_ *plan.KeyContext, _, _ []byte, deltas [][]byte) (_ []byte, keep bool, _ error) {
	return deltas[len(deltas)-1], true, nil
}

// DescribeRetention implements plan.RetentionDescriber.
func (lastCommit) DescribeRetention() (waiting, output string) {
	return fmt.Sprintf("the last %d source transactions of each partition", RememberedOffsets/2), ""
}
