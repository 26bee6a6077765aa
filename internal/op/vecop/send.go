package vecop

import (
	"encoding/binary"
	"fmt"
	"slices"

	"github.com/cespare/xxhash/v2"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/base/types"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/compile/rel"
	"github.com/tridentd/tridentd/internal/compile/stages"
	"github.com/tridentd/tridentd/internal/op/join"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/state"
)

// sender ships one task's rows to a rel.Shuffler, in the order of their records, and the rows of one record in
// the order of their paths.
//
// An interval join takes deltas in the format of join.AppendDelta. For all other shufflers a delta is the side
// in one byte, the length of the row as a uvarint, and the row. A row is its sort values; if the operator forwards
// rows, its recordRef, its event time, its order key and its identity, if any; and its carried fields.
type sender struct {
	t          *task
	to         *stages.Operator
	kind       string // names the operator in errors
	paths      int
	forwards   bool
	identified bool          // forwarded rows carry their identity
	interval   bool          // of an interval join
	dedup      bool          // of a dedup
	sliding    *state.Window // of a lookup in sliding windows, whose keys include the window's end
	limit      *plan.Limiter // of a limit
	spread     *spreader     // of a repartition

	rows      rowList
	sent      int   // how many rows came before those
	failed    error // a row did not fit in the deltas
	delta     []byte
	partition int64 // in a source stage: recordRef.Partition of the task

	// For an interval join and a dedup, the rows before clock are rejected. It can lag behind mark, which is the watermark.
	mark, clock plan.Watermark
}

func newSender(t *task, x *stages.Operator) *sender {
	s := &sender{t: t, to: x, forwards: rel.Forwards(x.Node), identified: forwardsIdentity(x)}
	switch to := x.Node.(rel.Shuffler).(type) {
	case *rel.Join:
		s.kind, s.interval = "join", to.Interval()
	case *rel.StateLookup:
		s.kind = "lookup"
		if w := to.Windows().Fixed(); w != nil && w.Slide != 0 {
			s.sliding = w
		}
	case *rel.Sort:
		s.kind = "sort"
	case *rel.Limit:
		s.kind, s.limit = "limit", &plan.Limiter{Rows: to.Rows}
	case *rel.Repartition:
		s.kind, s.spread = "repartition", &spreader{tasks: uint64(to.Tasks)}
	case *rel.Dedup:
		s.kind, s.dedup = "dedup", true
	case *rel.LateRows, *rel.TopN, *rel.Over, *rel.Track, *rel.Events, *rel.View:
		panic("vecop: the rows for " + to.Base().Name + " are sent by other steps")
	}
	t.onWatermarkChange = append(t.onWatermarkChange, s.readMarks)
	return s
}

func (s *sender) begin(*plan.TaskContext) {
	s.rows.reset()
	s.failed, s.sent = nil, 0
	s.partition = s.t.refPartition()
	if s.limit != nil {
		s.limit.Reset()
	}
	if s.spread != nil {
		s.spread.lastOffset = batch.NoOffset
	}
	s.readMarks()
}

func (s *sender) readMarks() {
	lag := s.to.Lag()
	s.mark = plan.NoWatermark
	if s.interval || lag > 0 {
		s.mark = s.t.watermark(s.to)
	}
	s.clock = s.mark
	if lag > 0 && s.mark != plan.NoWatermark {
		s.clock = s.t.tc.Cutoffs.LaggedClock(s.to.State.Name, s.mark, lag)
	}
}

// lateCause is the cause of a row whose event time is before the clock.
func (s *sender) lateCause(at int64) string {
	if s.dedup {
		return s.clock.ForgottenCause(at)
	}
	return s.clock.PassedCause(at) + plan.LatenessNote(s.mark.Delay(int64(s.clock)))
}

func (s *sender) endBlock() {
	if s.rows.isFull(s.t) {
		s.t.fail(s.end())
		s.sent += len(s.rows.rows)
		s.rows.reset()
	}
}

func (s *sender) end() error {
	deltas := s.t.tc.Out[s.to.InputSlot()]
	for nth, n := range s.rows.sorted(s.paths) {
		key, delta := s.rows.row(n)
		// With several paths, the first rows are known only once all are in order.
		if s.limit != nil && s.paths > 1 && !s.limit.Take(key) {
			s.t.tc.Filtered++
			continue
		}
		if s.dedup {
			delta = s.dedupDelta(s.sent+nth, delta)
		}
		if s.spread != nil {
			s.failed = deltas.AddAt(taskOf(key)%deltas.Shards(), key, delta)
		} else {
			s.failed = s.rows.send(deltas, n, key, delta)
		}
		if s.failed != nil {
			break
		}
	}
	if s.failed != nil {
		return tooLarge(phrase.Of("%s of %s", s.kind, phrase.Stream(s.to.Stream)), s.failed)
	}
	return nil
}

// forwardsIdentity reports whether a shuffler forwards the updating rows of other producers.
func forwardsIdentity(s *stages.Operator) bool {
	return len(s.Next.Producers) > 0 && s.Next.Producers[0] != s.Node
}

// refPartition returns the recordRef.Partition of the records of a source task, and 0 in a later stage.
func (t *task) refPartition() int64 {
	if t.feeder != nil {
		return 0
	}
	isOwn := func(r batch.Range) bool { return r.Partition == t.tc.Partition }
	return 1 + int64(slices.IndexFunc(t.tc.Batch.Ranges, isOwn))
}

// ref identifies a record of the task's block. partition is the result of refPartition.
func (t *task) ref(partition int64, record int32) recordRef {
	if g := t.feeder; g != nil {
		return g.refs[record]
	}
	r := &t.records[record]
	return recordRef{Partition: partition, Offset: r.Offset, Timestamp: r.Timestamp}
}

// sendStep encodes the rows of one path for a sender.
type sendStep struct {
	site
	out        *sender
	side, path int
	updating   bool
	canBeLate  bool
	dropsLate  bool
	orderKeys  *orderKeys

	keys, order, fields []*vec.Column
	times               *vec.Column // event times of the records; nil if the results have none
	late                lateRows
	wire                []byte
	key                 []types.Field // that the keys must match; nil if the operator declares none
}

func newSend(at site, d *stages.Step) *sendStep {
	t := at.t
	f := at.f
	in := d.Input
	out := collectorOf(t, d.To, func() *sender { return newSender(t, d.To) })
	s := &sendStep{site: at, out: out, side: in.Side, path: out.paths, updating: d.Rows.Updating(), key: matchedKey(d.To.Node)}
	s.canBeLate = d.Rows.CanBeLate
	out.paths++
	s.orderKeys = newOrderKeys(at, at.t.ordering.operators[d.To])
	s.keys = f.columns(in.Key)
	s.order = f.columns(in.Order)
	s.fields = f.carried(d.To, in)
	if d.To.Next.Timed {
		s.times = t.times
	}
	if j, ok := d.To.Node.(*rel.Join); ok {
		s.dropsLate = j.DropsLate[in.Side]
	}
	s.late.branches = t.newBranches(d.Next, f)
	return s
}

func (s *sendStep) begin(tc *plan.TaskContext) { beginAll(s.late.branches, tc) }

func (s *sendStep) run(sel []int32) []int32 {
	out, l := s.out, &s.out.rows
	for _, i := range sel {
		record := s.f.records[i]
		var at int64
		if s.times != nil {
			at = s.times.Int[record]
			if out.clock.Passed(at) && !s.isNeverDuplicate(i) {
				if !s.dropsLate && !s.late.take(i) {
					s.t.rejectLate(out.to, record, s.label, out.clock.Delay(at), out.lateCause(at))
				}
				continue
			}
		}
		keyStart := len(l.keys)
		if out.spread != nil {
			l.keys = value.AppendKeyInt(l.keys, out.spread.task(s, int(i)))
		} else {
			for n, c := range s.keys {
				l.keys = appendKeyAs(l.keys, c, int(i), keyColumnType(s.key, n, c))
				if out.sliding != nil && n == 0 {
					l.keys = appendWindowEnd(l.keys, out.sliding, c, int(i))
				}
			}
		}
		if out.limit != nil && out.paths == 1 && !out.limit.Take(l.keys[keyStart:]) {
			l.keys = l.keys[:keyStart]
			s.t.tc.Filtered++
			continue
		}
		if out.interval { // the join sorts its rows, so they need not wait for those of other paths
			var behind []byte
			if out.mark.Passed(at) {
				behind = s.t.ref(out.partition, record).Append(nil)
			}
			s.wire = vec.AppendRow(join.AppendDelta(s.wire[:0], s.side, at, behind, nil), s.fields, int(i))
			if err := s.t.tc.Out[out.to.Slot].Add(l.keys, s.wire); err != nil {
				out.failed = err
			}
			l.keys = l.keys[:0]
			continue
		}
		s.wire = vec.AppendRow(s.wire[:0], s.order, int(i))
		if out.forwards {
			ref := s.t.ref(out.partition, record)
			ref.NeverLate = !s.canBeLate || s.t.neverLate
			s.wire = ref.Append(s.wire)
			if s.times != nil {
				s.wire = binary.AppendVarint(s.wire, at)
			}
			if s.orderKeys.carries() {
				s.wire = enc.AppendBytes(s.wire, s.orderKeys.of(i))
			}
			if out.identified {
				s.wire = enc.AppendBytes(s.wire, s.t.identity(s.updating, record))
			}
		}
		s.wire = vec.AppendRow(s.wire, s.fields, int(i))
		l.data = append(binary.AppendUvarint(append(l.data, byte(s.side)), uint64(len(s.wire))), s.wire...)
		l.add(s.f.offsets[i], s.path)
		s.orderKeys.note(&l.orderKeys, i)
	}
	s.late.flush()
	return nil
}

// isNeverDuplicate reports whether row i goes to a dedup that passes it because its key is null.
func (s *sendStep) isNeverDuplicate(i int32) bool {
	if !s.out.dedup {
		return false
	}
	var key []byte
	for _, c := range s.keys {
		key = appendKeyAs(key, c, int(i), c.Type)
	}
	return s.out.to.NullKeys.Passes(key)
}

// appendWindowEnd appends the end of the window that starts at the time in c. If that is not a time, it appends null,
// which matches no window.
func appendWindowEnd(dst []byte, w *state.Window, c *vec.Column, row int) []byte {
	if c.IsNull(row) {
		return value.AppendKeyNull(dst)
	}
	v := c.Value(row)
	if v.Kind() != value.Time {
		return value.AppendKeyNull(dst)
	}
	return value.AppendKeyTime(dst, w.End(v.Nanos()))
}

// spreader chooses the task of each row of a repartition. The key of a row is the number of its task, and each task is
// one shard.
type spreader struct {
	tasks uint64
	hash  []byte
	// The previous row: its record, its path, and how many rows had both in common.
	lastOffset int64
	lastPath   int
	nth        int64
}

func (p *spreader) task(s *sendStep, row int) int64 {
	if p.tasks == 1 {
		return 0
	}
	p.hash = p.hash[:0]
	for _, c := range s.keys {
		p.hash = appendKeyAs(p.hash, c, row, c.Type)
	}
	if len(s.keys) == 0 {
		// The location of the record and the row's number within it do not depend on batch boundaries.
		part, offset := s.t.tc.Partition, s.f.offsets[row]
		if offset != p.lastOffset || s.path != p.lastPath {
			p.lastOffset = offset
			p.lastPath = s.path
			p.nth = 0
		}
		p.hash = fmt.Appendf(p.hash, "%q %q %d", part.Source, part.Topic, part.Number)
		for _, i := range [...]int64{offset, int64(s.path), p.nth} {
			p.hash = binary.AppendVarint(p.hash, i)
		}
		p.nth++
	}
	return int64(xxhash.Sum64(p.hash) % p.tasks)
}

// taskOf decodes the key of a repartitioned row.
func taskOf(key []byte) int {
	v, _, err := value.DecodeKey(key)
	if err != nil {
		panic(fmt.Sprintf("vecop: the key of a repartition does not decode: %v", err))
	}
	return int(v.Int())
}
