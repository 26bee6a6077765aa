package vecop

import (
	"encoding/binary"
	"slices"

	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/compile/rel"
	"github.com/tridentd/tridentd/internal/compile/stages"
	"github.com/tridentd/tridentd/internal/op/join"
	"github.com/tridentd/tridentd/internal/op/opstate"
	"github.com/tridentd/tridentd/internal/op/stored"
	"github.com/tridentd/tridentd/internal/op/ttl"
	"github.com/tridentd/tridentd/internal/op/updating"
	"github.com/tridentd/tridentd/internal/op/upsert"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/plan/roworder"
)

// A row of an updating stream has an identity: the Index of its producer as a uvarint, followed by the producer's key of
// the row. Rows of append-only streams have an empty one.

// changed tells the followers of a producer that the row with the given key has been replaced or deleted. It returns
// the row's identity, which is valid until the next call.
func (s *stage) changed(key []byte) ([]byte, error) { return s.notify(key, nil) }

// final notifies the producer's retractors that the row with the given key can no longer change, so they can forget it.
func (s *stage) final(key []byte) error { return s.finalAt(key, s.t.tc.Batch.Time.UnixNano()) }

// finalAt is final with the time for updating.AppendFinal.
func (s *stage) finalAt(key []byte, at int64) error {
	var buf [16]byte
	_, err := s.notify(key, updating.AppendFinal(buf[:0], at))
	return err
}

// notify sends a delta for the row with the given key to the retractors that follow a producer.
func (s *stage) notify(key, delta []byte) ([]byte, error) { return s.notifyIf(key, delta, nil) }

// notifyIf is notify for the retractors that wanted selects; nil for all.
func (s *stage) notifyIf(key, delta []byte, wanted func(*stages.Retractor) bool) ([]byte, error) {
	x := s.exchange
	if len(x.Followers) == 0 {
		return nil, nil
	}
	s.identity = append(binary.AppendUvarint(s.identity[:0], uint64(x.Index)), key...)
	for _, r := range x.Followers {
		if wanted != nil && !wanted(r) {
			continue
		}
		s.tracked = appendTracked(s.tracked[:0], r, s.identity)
		if err := s.t.tc.Out[r.Slot].Add(s.tracked, delta); err != nil {
			return nil, tooLarge(phrase.Stream(x.Stream), err)
		}
	}
	return s.identity, nil
}

// appendTracked appends the key under which a retractor stores an identity. Unlike the Index of the producer, it does
// not change when other streams are added to the pipeline.
func appendTracked(dst []byte, r *stages.Retractor, identity []byte) []byte {
	index, n := binary.Uvarint(identity)
	position := slices.IndexFunc(r.Producers, func(p *stages.Operator) bool { return p.Index == int(index) })
	var buf [64]byte
	return value.AppendKeyBytes(dst, append(binary.AppendUvarint(buf[:0], uint64(position)), identity[n:]...))
}

// identity returns the identity of a record of the block, or nil if the path is not updating.
func (t *task) identity(updates bool, record int32) []byte {
	if !updates {
		return nil
	}
	return t.feeder.identities[record]
}

// weight returns the plan.Change.Weight of the task's rows on a path.
func (t *task) weight(updates bool) int64 {
	switch {
	case !updates:
		return 0
	case t.retracts:
		return -1
	}
	return 1
}

// changeSender ships one task's rows to an operator that takes changes. Updating rows go through its retractor, if it
// has one.
type changeSender struct {
	t     *task
	to    *stages.Operator
	paths int
	// rows are those of the current block. The data of a row is the result of start, followed by the row.
	rows   rowList
	failed error // a row did not fit in the deltas

	tracked, row, delta []byte
}

// newPath returns the task's sender to an operator, and the number of a new path to it.
func (t *task) newPath(to *stages.Operator) (_ *changeSender, path int) {
	s := collectorOf(t, to, func() *changeSender { return &changeSender{t: t, to: to} })
	s.paths++
	return s, s.paths - 1
}

// start begins the data of a row with its weight or, if it goes through the retractor, with its identity. The stamp of a
// row that expires follows.
func (s *changeSender) start(updates bool, record int32) {
	if s.to.Retractor == nil {
		s.rows.data = enc.AppendVarint(s.rows.data, s.t.weight(updates))
	} else {
		s.rows.data = enc.AppendBytes(s.rows.data, s.t.identity(updates, record))
	}
	if s.to.ExpiresRows {
		s.rows.data = s.t.appendStamp(s.rows.data, s.to, record)
	}
}

func (s *changeSender) begin(*plan.TaskContext) {
	s.rows.reset()
	s.failed = nil
}

func (s *changeSender) endBlock() {
	if s.failed == nil {
		s.failed = s.send()
	}
	s.rows.reset()
}

func (s *changeSender) end() error { return s.failed }

func (s *changeSender) send() (err error) {
	out := s.t.tc.Out
	for _, n := range s.rows.sorted(s.paths) {
		key, data := s.rows.row(n)
		r := enc.NewReader(data)
		if s.to.Retractor == nil {
			s.delta = plan.Change{Weight: r.Varint(), Row: s.operatorRow(nil, r.Rest())}.Append(s.delta[:0])
			err = s.insert(out[s.to.ChangeSlot()], n, key)
		} else if identity := r.Bytes(); len(identity) == 0 {
			s.delta = plan.Change{Row: s.operatorRow(nil, r.Rest())}.Append(s.delta[:0])
			err = s.insert(out[s.to.ChangeSlot()], n, key)
		} else {
			s.tracked = appendTracked(s.tracked[:0], s.to.Retractor, identity)
			s.delta = updating.AppendKeyed(s.delta[:0], key, s.operatorRow(s.tracked, r.Rest()))
			err = out[s.to.Retractor.Slot].Add(s.tracked, s.delta)
		}
		if err != nil {
			return tooLarge(phrase.Stream(s.to.Stream), err)
		}
	}
	return nil
}

// operatorRow returns a row as the operator takes it. tracked is the row's key in the retractor.
func (s *changeSender) operatorRow(tracked, row []byte) []byte {
	if !isEvents(s.to) || s.to.State == nil {
		return row
	}
	s.row = upsert.AppendIdentified(s.row[:0], tracked, row)
	return s.row
}

// insert adds s.delta for row n. If the operator wants retractions first, it goes where updating.NewRetractor puts
// inserts.
func (s *changeSender) insert(out *plan.Deltas, n int, key []byte) error {
	if retractionsFirst(s.to) {
		return out.AddAt(out.Shards()-1, value.AppendKeyBool(nil, true), s.delta)
	}
	return s.rows.send(out, n, key, s.delta)
}

// retractionsFirst reports whether an operator turns changes into events without consolidating them by a key.
func retractionsFirst(x *stages.Operator) bool { return isEvents(x) && len(x.Key) == 0 }

func isEvents(x *stages.Operator) bool {
	_, events := x.Node.(*rel.Events)
	return events
}

// changeStep sends the rows of one path to an operator that stores rows, or to an Events operator. A row is its
// head, followed by its sort values and its carried fields.
type changeStep struct {
	site
	updating      bool
	out           *changeSender
	path          int
	orderKeys     *orderKeys
	keys, columns []*vec.Column
	needed        []*vec.Column // the keys that must not be null
	// head appends what precedes the columns of a row, given its record; nil for nothing.
	head func(dst []byte, record int32) []byte

	// Append-only rows before the horizon are late. The operator judges the others, once it has seen their changes.
	horizon opstate.Horizon
	late    lateRows
}

// takesChanges reports whether a shuffler is fed by changeSteps.
func takesChanges(op rel.Operator) bool {
	if j, ok := op.(*rel.Join); ok {
		return j.Unbounded
	}
	return !rel.Forwards(op)
}

func newChange(at site, d *stages.Step) step {
	s, in := &changeStep{site: at, updating: d.Rows.Updating()}, d.Input
	s.out, s.path = at.t.newPath(d.To)
	s.orderKeys = newOrderKeys(at, at.t.ordering.operators[d.To])
	s.keys = at.f.columns(in.Key)
	s.columns = append(at.f.columns(in.Order), at.f.carried(d.To, in)...)
	if _, ok := d.Node.(*rel.StateLookup); ok { // its horizon goes by as_of, and the operator applies it
		return newAsOfStep(s, d.To.In)
	}
	if rel.Retention(d.To.Node) > 0 && !s.updating {
		s.horizon, s.late.branches = stored.Horizon(d.To), at.t.newBranches(d.Next, at.f)
	}
	switch to := d.Node.(type) {
	case *rel.Join:
		if len(to.Limits) > 0 {
			return newRangedStep(s, to, in.Side)
		}
		s.head = at.t.joinHead(d.To, byte(in.Side))
		if to.Shared != nil && to.Shared.Side == in.Side {
			return newSharedSideStep(s)
		}
	case *rel.TopN:
		if !d.To.Retracted && (to.Ranking != rel.DenseRank || to.Closes != nil) {
			return newTopStep(s, to)
		}
	case *rel.Over:
		return newOver(s, d, to)
	case *rel.Track:
		return newTrackStep(s, d, to)
	case *rel.Events:
		s.needed = s.keys[:to.NeedsKey]
	default:
	}
	return s
}

// joinHead returns the changeStep.head of a join: the side, and then the event time or the stamp if the join needs one.
func (t *task) joinHead(j *stages.Operator, side byte) func([]byte, int32) []byte {
	switch {
	case j.Node.(*rel.Join).MatchesTimes():
		return func(dst []byte, record int32) []byte { return join.AppendStamp(append(dst, side), t.times.Int[record]) }
	case j.State.TTL != nil:
		return func(dst []byte, record int32) []byte { return t.appendStamp(append(dst, side), j, record) }
	}
	return func(dst []byte, _ int32) []byte { return append(dst, side) }
}

// appendStamp appends the time from which the TTL of an operator counts for a record.
func (t *task) appendStamp(dst []byte, x *stages.Operator, record int32) []byte {
	return opstate.AppendTime(dst, ttl.Stamp(t.tc, x.State.TTL, x.TimeSources, t.times, record))
}

func (s *changeStep) begin(tc *plan.TaskContext) { beginAll(s.late.branches, tc) }

// isLate rejects or diverts an append-only row that is beyond the horizon, and reports whether it has.
func (s *changeStep) isLate(i int32) bool {
	at, mark := s.t.times.Int[s.f.records[i]], int64(s.t.tc.Watermark(s.out.to.TimeSources))
	if at < s.horizon.Start(mark) && !s.late.take(i) {
		s.t.rejectLate(s.out.to, s.f.records[i], s.label, s.horizon.Delay(at, mark), s.horizon.Cause(at, mark))
	}
	return at < s.horizon.Start(mark)
}

func (s *changeStep) run(sel []int32) []int32 {
	defer s.late.flush()
	l := &s.out.rows
	for _, i := range sel {
		if s.horizon.Retention > 0 && s.isLate(i) {
			continue
		}
		if slices.ContainsFunc(s.needed, func(c *vec.Column) bool { return c.IsNull(int(i)) }) {
			s.t.rejected = append(s.t.rejected, rejection{
				record: s.f.records[i], kind: plan.RejectBad, step: s.label,
				cause: "the sink's key is null", showsRow: true,
			})
			continue
		}
		l.keys = s.out.appendKey(l.keys, s.keys, int(i))
		s.out.start(s.updating, s.f.records[i])
		if s.head != nil {
			l.data = s.head(l.data, s.f.records[i])
		}
		l.data = vec.AppendRow(l.data, s.columns, int(i))
		if s.orderKeys.carries() {
			l.data = roworder.AppendOrigin(l.data, s.t.tc.Batch, s.orderKeys.of(i))
		}
		l.add(s.f.offsets[i], s.path)
		s.orderKeys.note(&l.orderKeys, i)
	}
	return nil
}

// appendKey appends row i of the columns as a key of the operator.
func (s *changeSender) appendKey(dst []byte, columns []*vec.Column, i int) []byte {
	for n, c := range columns {
		dst = appendKeyAs(dst, c, i, keyColumnType(s.to.Key, n, c))
	}
	return dst
}
