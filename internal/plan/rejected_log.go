package plan

import (
	"cmp"
	"encoding/binary"
	"slices"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/internal/base/spill"
)

// The rejected rows of a batch are not bounded by its records: any number of timers or closing windows can fail
// together. They therefore spill, like the output for a sink.

// rejectedLog accounts for the rejected rows of a task, and takes those that do not fit in memory.
type rejectedLog struct {
	account spill.Account
	counted int // how many of TaskContext.Rejected are in bytes
	bytes   int
	writer  *spill.Writer // nil until rows have spilled
	spilled int
}

// CheckRejected moves the rows in Rejected to disk if memory is short. A task calls it after it has added some.
func (tc *TaskContext) CheckRejected() error {
	const perRow, copies = 400, 2 // a row is also in memory as a dead letter
	l := &tc.rejected
	if l.counted == 0 {
		l.account = tc.Space.Account()
	}
	for ; l.counted < len(tc.Rejected); l.counted++ {
		r := &tc.Rejected[l.counted]
		l.bytes += perRow + copies*(len(r.Key)+len(r.Value)+len(r.Cause))
	}
	if l.account.Over(l.bytes) {
		tc.spillRejected()
	}
	return tc.Space.Err()
}

func (tc *TaskContext) spillRejected() {
	l := &tc.rejected
	if l.writer == nil {
		l.writer = tc.Space.NewWriter()
	}
	var key, row []byte
	for _, r := range tc.Rejected {
		key = binary.BigEndian.AppendUint64(key[:0], uint64(r.Offset)^1<<63) // for SortRejected
		row = AppendRejected(row[:0], r)
		l.writer.Add(0, spill.Entry{Key: key, Value: row})
	}
	l.spilled += len(tc.Rejected)
	tc.Rejected = nil
	l.counted = 0
	l.bytes = 0
	l.account.Release()
}

// CountRejected returns the number of rows that the task has rejected so far.
func (tc *TaskContext) CountRejected() int { return tc.rejected.spilled + len(tc.Rejected) }

// SortRejected sorts the rejected rows by offset. Those of one offset keep their order.
func (tc *TaskContext) SortRejected() {
	l := &tc.rejected
	if l.writer == nil {
		slices.SortStableFunc(tc.Rejected, func(a, b Rejected) int { return cmp.Compare(a.Offset, b.Offset) })
		return
	}
	tc.spillRejected()
	sorter := tc.Space.NewSorter()
	for c := l.writer.Flush().Read(0); c.Next(); {
		sorter.Add(0, c.Entry)
	}
	l.writer = tc.Space.NewWriter()
	for c := sorter.Drain(); c.Next(); {
		l.writer.Add(0, c.Entry)
	}
}

// FinishRejected returns the rejected rows of a finished task: in memory, or else as a run for SpilledRejected.
func (tc *TaskContext) FinishRejected() ([]Rejected, *spill.Run) {
	l := &tc.rejected
	if l.writer == nil && l.account.Keep(l.bytes) {
		return tc.Rejected, nil
	}
	tc.spillRejected()
	return nil, l.writer.Flush()
}

// SpilledRejected yields the rows of a run from FinishRejected, with their numbers. If it ends early, the run's space
// has failed.
func SpilledRejected(run *spill.Run, yield func(int, *Rejected) bool) {
	c := run.Read(0)
	for i := 0; c.Next(); i++ {
		if !yield(i, new(ReadRejected(enc.NewReader(c.Value)))) {
			return
		}
	}
}

// AppendRejected appends the encoding of a row for the wire and for spill files.
func AppendRejected(b []byte, row Rejected) []byte {
	b = enc.AppendVarint(enc.AppendVarint(enc.AppendString(b, string(row.Kind)), row.Offset), row.Timestamp)
	b = enc.AppendNullable(enc.AppendNullable(b, row.Key), row.Value)
	b = enc.AppendList(b, row.Headers, AppendHeader)
	name, reason := row.PartsOfCause()
	b = enc.AppendString(enc.AppendString(enc.AppendString(b, row.Step), reason), row.Remedy)
	b = append(enc.AppendString(b, name), byte(row.policy))
	b = enc.AppendVarint(b, int64(row.Delay))
	b = enc.AppendBool(b, row.From != nil)
	if from := row.From; from != nil {
		b = enc.AppendString(enc.AppendString(b, from.Partition.Source), from.Partition.Topic)
		b = enc.AppendVarint(enc.AppendVarint(b, int64(from.Partition.Number)), from.Offset)
	}
	return b
}

// ReadRejected reads what AppendRejected wrote. The result refers to the reader's memory.
func ReadRejected(r *enc.Reader) Rejected {
	row := Rejected{
		Kind: RejectKind(r.String()), Offset: r.Varint(), Timestamp: r.Varint(),
		Key: r.Nullable(), Value: r.Nullable(), Headers: enc.ReadList(r, ReadHeader),
		Step: r.String(), Cause: r.String(), Remedy: r.String(),
	}
	row = NameRow(r.String(), row)
	row.policy = OnBad(r.Byte())
	row.Delay = time.Duration(r.Varint())
	if r.Bool() {
		partition := batch.Partition{Source: r.String(), Topic: r.String(), Number: r.Int32()}
		row.From = &Origin{Partition: partition, Offset: r.Varint()}
	}
	return row
}
