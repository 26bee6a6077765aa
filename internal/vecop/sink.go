package vecop

import (
	"cmp"
	"errors"
	"slices"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/dataflow"
	"github.com/tridentd/tridentd/internal/expr"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/value"
	"github.com/tridentd/tridentd/internal/vec"
	"github.com/tridentd/tridentd/sink"
)

// sinkRecords collects one task's records for a sink. It puts those of a block in the order of their source records,
// and those of one source record in the order of their paths, so that block boundaries do not affect the output.
type sinkRecords struct {
	t     *task
	label string // of the step, in rejections
	sink  int
	out   *sink.Buffer
	last  int       // the number of records of the task's previous run, as an estimate
	rows  []sinkRow // of the block
	arena []byte    // their keys and values; never nil, so that an empty one is not taken for null

	headers []batch.Header // of those rows
}

type sinkRow struct {
	record int32
	sink.Record
}

func (c *sinkRecords) begin(tc *plan.TaskContext) {
	if tc.Sinks[c.sink] == nil { // the two tasks of a sessionStage share one context
		tc.Sinks[c.sink] = &sink.Buffer{}
	}
	c.out = tc.Sinks[c.sink]
}

func (c *sinkRecords) endBlock() {
	if c.t.unusable != nil { // the batch fails, so its rows need not be copied
		clear(c.rows)
		c.rows = c.rows[:0]
	}
	for i := 1; i < len(c.rows); i++ {
		if c.rows[i-1].record > c.rows[i].record { // the rows of a single path are in order
			slices.SortStableFunc(c.rows, func(a, b sinkRow) int { return cmp.Compare(a.record, b.record) })
			break
		}
	}
	if c.out.Records == nil && len(c.rows) > 0 {
		c.out.Records = make([]sink.Record, 0, max(len(c.rows), c.last+c.last/16))
	}
	for i := range c.rows {
		row := &c.rows[i]
		if refused := c.t.tc.Refused; refused != nil {
			if cause, ok := refused(c.sink, &row.Record); ok {
				c.t.reject(row.record, plan.RejectBad, c.label, cause)
				continue
			}
		}
		c.out.Add(row.Record)
	}
	clear(c.rows)
	c.rows, c.arena, c.headers = c.rows[:0], c.arena[:0], c.headers[:0]
}

func (c *sinkRecords) end() error {
	c.last, c.out = len(c.out.Records), nil // an idle task must not keep its output alive
	return nil
}

// since returns the bytes that were appended to the arena after it had length n.
func (c *sinkRecords) since(n int) []byte { return c.arena[n:len(c.arena):len(c.arena)] }

// maxRecordOutput is how many bytes the rows of one record may take in a sink. Each row that a flat_map makes repeats the
// record's other fields, so the output can grow with the square of its size.
const maxRecordOutput = 64 << 20

// writeStep encodes the rows of one path as records of a sink.
type writeStep struct {
	site
	write *dataflow.Write
	out   *sinkRecords

	columns  []*vec.Column
	members  [][]byte           // the name of each column as a JSON key, with its colon
	all      []int              // the indices of all columns
	writer   dataflow.RowWriter // nil for JSON
	validate func([]byte) error // may be nil
	times    *vec.Column        // event times of the records; nil if they have none

	key     *expr.Program // nil for none
	keys    vec.Column
	remove  *expr.Program // nil for none
	removed []int32

	envelope *envelope // nil for none

	folderTimes *vec.Column // nil if the sink has no directories
	hour        time.Time   // of the previous row
	lastFolder  string      // and its directory; empty before the first
}

func (t *task) newWrite(d *dataflow.Write) *writeStep {
	s := &writeStep{site: t.site(d.Site), write: d, times: t.times()}
	s.out = collectorOf(t, d.Sink, func() *sinkRecords {
		return &sinkRecords{t: t, label: s.label, sink: d.Sink, arena: []byte{}}
	})
	s.columns = s.f.columns(d.Columns)
	for i, name := range d.Names {
		s.members = append(s.members, append(value.AppendJSON(nil, value.StringOf(name)), ':'))
		s.all = append(s.all, i)
	}
	if d.NewWriter != nil {
		s.writer = d.NewWriter(s.columns)
	}
	if d.NewValidator != nil {
		s.validate = d.NewValidator()
	}
	if d.Key != nil {
		s.key = compiled(expr.Compile(d.Key, d.Scope))
	}
	if d.Remove != nil {
		s.remove = compiled(expr.CompileFilter(d.Remove, d.Scope))
	}
	if d.Envelope != nil {
		s.envelope = newEnvelope(d.Envelope, d.Scope)
	}
	if d.Folder != nil {
		s.folderTimes = s.f.rows.Cols[d.FolderTime]
	}
	return s
}

func (s *writeStep) run(sel []int32) []int32 {
	if s.key != nil {
		sel = s.eval(s.key, sel, &s.keys)
	}
	if s.envelope != nil {
		sel = s.envelope.eval(&s.site, sel)
	}
	if s.remove != nil {
		s.removed = s.match(s.remove, sel, s.removed[:0])
		sel = s.t.withoutFailed(s.f, sel)
	}
	out, removed := s.out, s.removed
	record, firstRow, firstByte, dropped := int32(-1), 0, 0, false // the output of the current record
	for _, i := range sel {
		row := sinkRow{record: s.f.records[i], Record: sink.Record{Offset: s.f.offsets[i], Timestamp: sink.NoTimestamp}}
		if s.times != nil {
			row.Timestamp = s.times.Int[row.record] / int64(time.Millisecond)
		}
		remove := len(removed) > 0 && removed[0] == i
		if remove {
			removed = removed[1:]
		}
		start := len(out.arena)
		if row.record != record {
			if s.wrote(record, start-firstByte); s.t.unusable != nil {
				return nil
			}
			record, firstRow, firstByte, dropped = row.record, len(out.rows), start, false
		} else if start-firstByte > maxRecordOutput {
			out.rows, out.arena, dropped = out.rows[:firstRow], out.arena[:firstByte], true
			s.reject(i, "the rows that flat_map makes of one record take more than 64 MiB in the sink")
		}
		if dropped {
			continue
		}
		if err := s.encode(&row.Record, int(i), remove); err != nil {
			out.arena = out.arena[:start]
			s.reject(i, err.Error())
			continue
		}
		if s.folderTimes != nil && !remove {
			row.Topic = s.folder(int(i))
		}
		out.rows = append(out.rows, row)
	}
	s.wrote(record, len(out.arena)-firstByte)
	return nil
}

// encode fills in the record of row i, which deletes its key if remove is set. An error rejects the row.
func (s *writeStep) encode(r *sink.Record, i int, remove bool) (err error) {
	out := s.out
	if s.envelope != nil {
		if err := s.envelope.fill(r, i, out); err != nil {
			return err
		}
	}
	start := len(out.arena)
	if s.key != nil && !s.keys.IsNull(i) {
		out.arena = appendKeyText(out.arena, s.keys.Value(i))
		r.Key, start = out.since(start), len(out.arena)
	}
	switch {
	case remove && !s.write.Tombstone:
		out.arena = s.appendObject(out.arena, i, s.write.RemoveKey)
		r.Key = out.since(start)
		return nil
	case remove && r.Key == nil:
		return errKeylessTombstone
	case remove, s.write.Plain && s.columns[0].IsNull(i):
		return nil
	case s.write.Plain:
		out.arena, err = appendPlain(out.arena, s.columns[0].Value(i), s.write.Text)
	case s.writer == nil:
		out.arena = s.appendObject(out.arena, i, s.all)
	default:
		out.arena, err = s.writer.Write(out.arena, i)
	}
	if r.Value = out.since(start); err == nil && s.validate != nil {
		err = s.validate(r.Value)
	}
	return err
}

var errKeylessTombstone = errors.New("the row needs a tombstone, and its key is null")

// folder returns the directory of row i. It caches the last one, which neighbouring rows mostly share.
func (s *writeStep) folder(i int) string {
	if s.folderTimes.IsNull(i) {
		return s.write.Folder(time.Time{})
	}
	at := s.folderTimes.Instant(i).Time()
	if hour := at.Truncate(time.Hour); !hour.Equal(s.hour) || s.lastFolder == "" {
		// The first instant of the year 1 is the zero time, which stands for null, so a later one names the hour.
		s.hour, s.lastFolder = hour, s.write.Folder(hour.Add(time.Minute))
	}
	return s.lastFolder
}

// appendObject appends the given columns of row i as a JSON object.
func (s *writeStep) appendObject(dst []byte, i int, columns []int) []byte {
	dst = append(dst, '{')
	for n, k := range columns {
		if n > 0 {
			dst = append(dst, ',')
		}
		dst = append(dst, s.members[k]...)
		if c := s.columns[k]; c.IsNull(i) {
			dst = append(dst, "null"...)
		} else {
			dst = value.AppendJSON(dst, c.Value(i))
		}
	}
	return append(dst, '}')
}

// appendKeyText appends a record's key as text. Strings and bytes are not quoted or escaped.
func appendKeyText(dst []byte, v value.Value) []byte {
	if v.Kind() == value.Bytes {
		return append(dst, v.Bytes()...)
	}
	return value.AppendText(dst, v)
}
