package replica

import (
	"bytes"
	"context"
	"errors"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/format/rowchange"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/state"
)

const testShards = 3

// rowMap is a state in memory.
type rowMap map[string][]byte

func (m rowMap) Get(_ context.Context, key []byte) ([]byte, bool, error) {
	row, ok := m[string(key)]
	return row, ok, nil
}

// store runs the task and the exchanges of a table on states in memory. It is the plan.SweepOutput of the table.
type store struct {
	t          *testing.T
	table      *Table
	policy     plan.OnBad
	source     plan.Source
	task       plan.Task
	exchanges  []*plan.Exchange
	rows, load rowMap
	offset     int64

	// These describe the last batch.
	tc                 *plan.TaskContext
	deltas             map[string][][]byte // of the current shard
	retracted, emitted []string
}

func newStore(t *testing.T, table *Table) *store {
	s := &store{t: t, table: table, policy: plan.Stop, rows: rowMap{}, load: rowMap{}}
	e := plan.Table(table.Name, state.Schema{Name: table.Name, Kind: "rows"})
	e.OwnState().Emit = plan.EmitUpdates
	s.exchanges = table.Install(e)
	s.source.Received = new(plan.Received)
	table.Describe(&s.source)
	s.task = s.source.NewTask()
	return s
}

func (s *store) check(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

func (s *store) Get(key []byte) ([]byte, bool, error) { return s.rows.Get(s.t.Context(), key) }
func (s *store) Put(key, row []byte)                  { s.rows[string(key)] = bytes.Clone(row) }
func (s *store) Delete(key []byte)                    { delete(s.rows, string(key)) }
func (s *store) Expire(key []byte)                    { s.Delete(key) }

func (s *store) Sweep() error {
	for key := range s.rows {
		if s.deltas[key] == nil && state.ShardOf([]byte(key), testShards) == s.tc.Shard {
			s.deltas[key] = nil
		}
	}
	return nil
}

// apply runs a batch, and returns the error of the source's task or of the first exchange.
func (s *store) apply(changes ...rowchange.Change) error {
	s.tc = &plan.TaskContext{Batch: new(batch.Batch), OnBad: s.policy, State: func(string) state.Reader { return s.rows }}
	s.retracted, s.emitted = nil, nil
	for range s.exchanges {
		d := new(plan.Deltas)
		d.Reset(testShards)
		s.tc.Out = append(s.tc.Out, d)
	}
	chunk := &batch.Chunk{Fields: s.source.Received.Table.Columns}
	for _, c := range changes {
		chunk.Records = append(chunk.Records, batch.Record{Offset: s.offset, Value: c.Append(nil)})
		s.offset++
	}
	if err := errors.Join(s.task.Begin(s.tc), s.task.Process(chunk), s.task.End()); err != nil {
		return err
	}
	for s.tc.Shard = 0; s.tc.Shard < testShards; s.tc.Shard++ {
		if err := s.runHelper(); err != nil {
			return err
		}
	}
	for s.tc.Shard = 0; s.tc.Shard < testShards; s.tc.Shard++ {
		s.runTable()
	}
	return nil
}

func (s *store) collect(inputs []*plan.Deltas) {
	s.deltas = map[string][][]byte{}
	for _, in := range inputs {
		for _, d := range in.InOrder() {
			key := string(in.Key(&d))
			if d.Shard() == s.tc.Shard {
				s.deltas[key] = append(s.deltas[key], in.Value(&d))
			}
		}
	}
}

func (s *store) runHelper() error {
	shuffle, next := s.exchanges[0].Kind.(*plan.Shuffle), s.exchanges[0].Next()
	s.collect(s.tc.Out[:shuffle.Previews+1])
	s.check(next.Begin(s.tc))
	for _, key := range slices.Sorted(maps.Keys(s.deltas)) {
		deltas := s.deltas[key]
		for ; shuffle.Merge != nil && len(deltas) > 1; deltas = deltas[1:] {
			merged, err := shuffle.Merge(nil, deltas[0], deltas[1])
			s.check(err)
			deltas[1] = merged
		}
		if err := next.Row([]byte(key), slices.Concat(deltas...)); err != nil {
			return err
		}
	}
	return next.End()
}

func (s *store) runTable() {
	var key string
	collectInto := func(rows *[]string) func([]byte) error {
		return func(row []byte) error {
			*rows = append(*rows, s.text(key, row))
			return nil
		}
	}
	c := &plan.KeyContext{
		Shard: s.tc.Shard, OnBad: s.policy, Output: s, Emit: collectInto(&s.emitted), Retract: collectInto(&s.retracted),
		Reject: func(r plan.Rejected) { s.tc.Rejected = append(s.tc.Rejected, r) },
	}
	op := s.exchanges[1].NewOperator()
	_, _, err := op.(plan.Segmenting).BeginShard(c, plan.ShardLoad{Shards: testShards})
	s.check(err)
	s.collect(s.tc.Out[1:])
	for len(s.deltas) > 0 {
		key = slices.Min(slices.Collect(maps.Keys(s.deltas)))
		s.check(c.Changes.Load(plan.AsArrived, s.deltas[key]))
		delete(s.deltas, key)
		own, keep, err := op.Key(c, []byte(key), nil, nil)
		s.check(err)
		if keep {
			s.load[key] = own
		}
	}
}

// text spells a row as cellsOf reads it.
func (s *store) text(key string, row []byte) string {
	var cells []string
	if len(s.table.Key) > 0 {
		cells = append(cells, value.KeyText([]byte(key)))
	}
	for len(row) > 0 {
		v, rest, err := value.DecodeBinary(row)
		if unfit, is := errors.AsType[*value.UnfitError](err); is {
			cells = append(cells, unfit.Text)
		} else {
			s.check(err)
			cells = append(cells, string(value.AppendJSON(nil, v)))
		}
		row = rest
	}
	return strings.Join(cells, " ")
}

// has checks the rows of the table.
func (s *store) has(want ...string) {
	s.t.Helper()
	var got []string
	for key, row := range s.rows {
		got = append(got, s.text(key, row))
	}
	s.equal("stored", got, want)
}

func (s *store) equal(what string, got, want []string) {
	s.t.Helper()
	if !slices.Equal(slices.Sorted(slices.Values(got)), slices.Sorted(slices.Values(want))) {
		s.t.Fatalf("%s %q, want %q", what, got, want)
	}
}
