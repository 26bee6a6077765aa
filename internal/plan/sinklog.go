package plan

import (
	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/internal/base/spill"
	"github.com/tridentd/tridentd/sink"
)

// sinkLog accounts for one task's records for one sink, and takes those that do not fit in memory.
type sinkLog struct {
	account spill.Account
	counted int // how many of the buffer's records are in bytes
	bytes   int
	writer  *spill.Writer // nil until records have spilled
}

// count adds the records that are new.
func (l *sinkLog) count(records []sink.Record) {
	for i := l.counted; i < len(records); i++ {
		l.bytes += records[i].Size()
	}
	l.counted = len(records)
}

func (l *sinkLog) spill(buf *sink.Buffer) {
	if l.writer == nil {
		l.writer = l.account.Space().NewWriter()
	}
	var b []byte
	for i := range buf.Records {
		b = AppendRecord(b[:0], buf.Records[i])
		l.writer.Add(0, spill.Entry{Value: b})
	}
	buf.Records = nil
	l.counted = 0
	l.bytes = 0
	l.account.Release()
}

func (tc *TaskContext) sinkLog(i int) *sinkLog {
	if tc.sinkLogs == nil {
		tc.sinkLogs = make([]sinkLog, len(tc.Sinks))
		for k := range tc.sinkLogs {
			tc.sinkLogs[k].account = tc.Space.Account()
		}
	}
	l := &tc.sinkLogs[i]
	l.count(tc.Sinks[i].Records)
	return l
}

// RelieveSink moves the records of Sinks[i] to disk if memory is short. A task calls it every few hundred records, at a
// point after which it changes none of them.
func (tc *TaskContext) RelieveSink(i int) {
	if tc.Space == nil {
		return
	}
	if l := tc.sinkLog(i); l.account.Over(l.bytes) {
		l.spill(tc.Sinks[i])
	}
}

// FinishSink returns the output of a finished task for a sink: in memory, or else as a run for SpilledRecords.
func (tc *TaskContext) FinishSink(i int) ([]sink.Record, *spill.Run) {
	buf := tc.Sinks[i]
	switch {
	case buf == nil:
		return nil, nil
	case tc.Space == nil || len(buf.Records) == 0 && tc.sinkLogs == nil:
		return buf.Records, nil
	}
	return tc.sinkLog(i).finish(buf)
}

func (l *sinkLog) finish(buf *sink.Buffer) ([]sink.Record, *spill.Run) {
	if l.writer == nil && l.account.Keep(l.bytes) {
		return buf.Records, nil
	}
	l.spill(buf)
	return nil, l.writer.Flush()
}

// RecordCollector takes the records that a task in another process has for a sink, and spills them as that task would.
type RecordCollector struct {
	log sinkLog
	buf sink.Buffer
}

// NewRecordCollector returns an empty collector.
func NewRecordCollector(space *spill.Space) RecordCollector {
	return RecordCollector{log: sinkLog{account: space.Account()}}
}

// Add appends a record, and keeps its memory.
func (c *RecordCollector) Add(r sink.Record) {
	c.buf.Records = append(c.buf.Records, r)
	c.log.count(c.buf.Records)
	if c.log.account.Over(c.log.bytes) {
		c.log.spill(&c.buf)
	}
}

// Finish returns the records as TaskContext.FinishSink does.
func (c *RecordCollector) Finish() ([]sink.Record, *spill.Run) { return c.log.finish(&c.buf) }

// spilledRecordBytes is the size of the pieces in which spilled records are read.
const spilledRecordBytes = 64 << 10

// SpilledRecords passes the records of a run from FinishSink to yield, some at a time, until that returns false.
func SpilledRecords(run *spill.Run, yield func([]sink.Record) bool) error {
	var records []sink.Record
	c, size := run.Read(0), 0
	for c.Next() {
		r := ReadRecord(enc.NewReader(c.Value))
		records = append(records, r)
		size += r.Size()
		if size >= spilledRecordBytes {
			if !yield(records) {
				return nil
			}
			records, size = make([]sink.Record, 0, len(records)), 0
		}
	}
	if len(records) > 0 && c.Err() == nil {
		yield(records)
	}
	return c.Err()
}

// AppendRecord appends the encoding of a sink's record for the wire, spill files and the journals of slots. Journals
// outlive a release, so it must not change.
func AppendRecord(b []byte, rec sink.Record) []byte {
	b = enc.AppendVarint(enc.AppendString(enc.AppendVarint(b, rec.Offset), rec.Topic), rec.Timestamp)
	b = enc.AppendNullable(enc.AppendNullable(b, rec.Key), rec.Value)
	return enc.AppendList(b, rec.Headers, AppendHeader)
}

// ReadRecord reads what AppendRecord wrote. The result refers to the reader's memory.
func ReadRecord(r *enc.Reader) sink.Record {
	return sink.Record{
		Offset: r.Varint(), Topic: r.String(), Timestamp: r.Varint(),
		Key: r.Nullable(), Value: r.Nullable(), Headers: enc.ReadList(r, ReadHeader),
	}
}

// AppendHeader appends the encoding of h.
func AppendHeader(b []byte, h batch.Header) []byte {
	return enc.AppendNullable(enc.AppendString(b, h.Key), h.Value)
}

// ReadHeader reads what AppendHeader wrote.
func ReadHeader(r *enc.Reader) batch.Header {
	return batch.Header{Key: r.String(), Value: r.Nullable()}
}
