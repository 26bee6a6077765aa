// Package sinkorder sorts the records of a sink by their order keys: see package roworder.
//
// Tasks encode the records as usual, but send them to an exchange whose keys are the order keys. The tasks after that
// exchange add them to the sink. Spilling, digests and the delivery by slots therefore work as for any other stage.
//
// A delta is the record. In a batch of which a database has refused rows, the record's source row follows, because only
// the task that adds a record to the sink can find out whether it is one of those.
package sinkorder

import (
	"errors"
	"slices"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/plan/roworder"
	"github.com/tridentd/tridentd/sink"
)

// NewExchange returns the exchange of the sink with the given index in Plan.Sinks. It must follow all that feed the sink.
func NewExchange(name string, index int) *plan.Exchange {
	stage := "order of sink " + name
	return &plan.Exchange{
		Name: stage, Kind: &plan.Shuffle{Divisible: true}, Helper: true, OfSink: &index,
		Next: func() plan.StageTask { return &task{stage: stage, sink: index} },
	}
}

// Sender sends the records of one task to the exchange of a sink.
type Sender struct {
	Exchange int // its index in Plan.Exchanges
	delta    []byte
}

// Send sends a copy of a record. asRejected describes its row as it would be rejected, without a kind and a cause.
func (s *Sender) Send(tc *plan.TaskContext, orderKey []byte, r *sink.Record, asRejected func() plan.Rejected) error {
	s.delta = plan.AppendRecord(s.delta[:0], *r)
	if tc.Refused != nil {
		s.delta = appendRow(s.delta, tc, asRejected())
	}
	out := tc.Out[s.Exchange]
	return out.AddAt(roworder.Shard(orderKey, out.Shards()), orderKey, s.delta)
}

func appendRow(dst []byte, tc *plan.TaskContext, row plan.Rejected) []byte {
	if tc.Stage == 0 {
		row.From = &plan.Origin{Partition: tc.Partition, Offset: row.Offset}
	}
	return plan.AppendRejected(dst, plan.WithPolicy(tc.OnBad, row))
}

// task adds the records of one shard to the sink.
type task struct {
	stage string
	sink  int
	tc    *plan.TaskContext
	rows  int64 // the number of records so far
}

// Begin implements plan.StageTask.
func (t *task) Begin(tc *plan.TaskContext) error {
	tc.Partition = batch.Partition{Source: t.stage, Number: int32(tc.Shard)}
	tc.Sinks[t.sink] = &sink.Buffer{}
	t.tc = tc
	t.rows = 0
	return nil
}

// Row implements plan.StageTask. The copies of a broadcast row can have the same key.
func (t *task) Row(_, deltas []byte) error {
	r := enc.NewReader(deltas)
	for ; len(r.Rest()) > 0 && r.Err() == nil; t.rows++ {
		record := plan.ReadRecord(r)
		if t.tc.Refused == nil {
			t.add(record)
		} else if err := t.addUnlessRefused(record, plan.ReadRejected(r)); err != nil {
			return err
		}
	}
	return r.Err()
}

func (t *task) add(record sink.Record) {
	t.tc.Sinks[t.sink].Add(record)
	t.tc.RelieveSink(t.sink)
}

func (t *task) addUnlessRefused(record sink.Record, row plan.Rejected) error {
	own := t.tc.OnBad
	defer func() { t.tc.OnBad = own }()
	t.tc.OnBad = plan.PolicyOf(&row, plan.Stop) // that of the task that has sent the record
	row.Kind = plan.RejectBad
	cause, refused := t.tc.Refused(t.sink, &record)
	if !refused {
		t.add(record)
		return nil
	}
	at := plan.Origin{Partition: t.tc.Partition, Offset: t.rows}
	if row.From != nil {
		at = *row.From
	}
	if t.tc.Policy(row.Kind, row.Step) == plan.Stop {
		err := batch.NewError(batch.Permanent, batch.CodeBadRecord, row.Step, errors.New(cause), "") // the executor has the remedy
		return err.At(at.Partition, at.Offset)
	}
	row.Offset = t.rows
	row.Cause = cause
	row.Key, row.Value = slices.Clone(row.Key), slices.Clone(row.Value)
	row.Headers = batch.CloneHeaders(row.Headers)
	t.tc.Rejected = append(t.tc.Rejected, row)
	return t.tc.CheckRejected()
}

// End implements plan.StageTask.
func (t *task) End() error {
	t.tc = nil
	return nil
}
