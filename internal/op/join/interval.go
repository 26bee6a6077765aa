package join

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"math"
	"slices"
	"time"

	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/internal/op/opstate"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/state"
	"github.com/tridentd/tridentd/window"
)

// Interval is the operator of interval joins and window joins. Two rows of a key match if their event times satisfy Window,
// or else Between, or else Within. A row waits until the watermark has passed the last time that could match it: any
// match that arrives after that is late and is not sent here. So the matches do not depend on batch boundaries.
//
// The clock of an inner join can lag behind the watermark (plan.State.Lags). It then gets rows that are behind the watermark,
// and marks their pairs, because those can be late for the operators downstream.
//
// A pair is emitted in the batch that brings the second of its rows, and an unmatched row when it stops waiting. Rows
// are processed in order of time and then of content, so the order of their arrival within a batch has no effect.
type Interval struct {
	// Within is the largest distance between matching times, in nanoseconds.
	Within int64 `edit:"retimed"`
	// Between, if not nil, bounds the time of side 1 minus the time of side 0.
	Between *Bounds `edit:"retimed"`
	// Window, if not nil, matches rows in the same window. The windows must tumble in event time.
	Window *window.Windows
	// Pairs emits the matching pairs.
	Pairs bool
	// Alone emits, by side, the rows that have no match.
	Alone [2]bool
	// NewCondition, if set, returns a further test of the pairs.
	NewCondition func() Condition
	// ConditionCanFail keeps matched rows until their deadline. Every pair is then tested, so the pairs that fail do not
	// depend on batch boundaries.
	ConditionCanFail bool `edit:"-"`

	// inOneValue turns the maps off. Tests compare them with this layout.
	inOneValue bool

	nullKeys  plan.NullKeys
	matchless bool // the current key matches nothing

	condition Condition
	kept      []joinRow // the rows that were waiting before the batch
	fresh     []joinRow // the rows that the batch brings
	merged    []joinRow
	// waited and arrived point into kept and fresh, by side. arrived has only the rows that have been processed.
	waited, arrived [2]partners
	maps            [2]opstate.Map // by side, for a key with many rows
	segments        *segments      // nil unless this is an innerJoin
	val, row        []byte
	earliest        int64 // the earliest event time of the current key's unmatched rows: see joinOverdue
	// latest is the closed interval of the window that reach has found last.
	latest    span
	hasLatest bool
}

// SetsTimers implements plan.Pageable.
func (*Interval) SetsTimers() bool { return true }

// IsInner reports whether the join emits only pairs. A late row then adds results, and changes none.
func (o *Interval) IsInner() bool { return o.Pairs && o.Alone == [2]bool{} }

// IsInterval reports whether an operator is an Interval, in any of its layouts.
func IsInterval(op plan.Operator) bool {
	switch op.(type) {
	case *Interval, innerJoin:
		return true
	}
	return false
}

// joinRow is a row of one side.
type joinRow struct {
	time int64
	wire []byte // never nil
	side int
	met  bool // it has a match; noted only for sides whose unmatched rows are emitted

	behind    []byte // as in AppendDelta; only for a row of this batch
	inSegment bool   // it is or will be stored in a segment, not under its key
	storedMet bool   // the value of met that is stored in the map
	stored    []byte // its key in the map of its side; nil if it is in none
}

// unmatched reports whether a row will be emitted alone unless a match arrives.
func (o *Interval) unmatched(r *joinRow) bool { return o.Alone[r.side] && !r.met }

// partners are rows of one side, in order.
type partners struct {
	rows []*joinRow
	// The fresh rows of the other side have passed the rows before first. Those before marked are noted as matched.
	first, marked int
}

func (p *partners) reset() { *p = partners{rows: p.rows[:0]} }

// within returns the rows with from <= time <= to. Neither bound may be lower than in the previous call. If all is
// false, it leaves out the rows that an earlier call has returned. found reports whether there is any.
func (p *partners) within(from, to int64, all bool) (rows []*joinRow, found bool) {
	for p.first < len(p.rows) && p.rows[p.first].time < from {
		p.first++
	}
	start := max(p.first, p.marked)
	for p.marked = start; p.marked < len(p.rows) && p.rows[p.marked].time <= to; {
		p.marked++
	}
	if all {
		start = p.first
	}
	return p.rows[start:p.marked], p.first < p.marked
}

func (r *joinRow) compare(s *joinRow) int {
	if r.time != s.time {
		return cmp.Compare(r.time, s.time)
	}
	if order := bytes.Compare(r.wire, s.wire); order != 0 {
		return order
	}
	return r.side - s.side
}

// sortRows is fastest for rows that are nearly in order, as those of a partition are.
func sortRows(rows []joinRow) {
	moves := 4 * len(rows)
	for i := 1; i < len(rows); i++ {
		if rows[i-1].time < rows[i].time {
			continue
		}
		r, at := rows[i], i
		for ; at > 0 && rows[at-1].compare(&r) > 0; at-- {
			rows[at] = rows[at-1]
		}
		rows[at], moves = r, moves-(i-at)
		if moves < 0 {
			slices.SortFunc(rows, func(a, b joinRow) int { return cmp.Or(a.compare(&b), bytes.Compare(a.stored, b.stored)) })
			return
		}
	}
}

// The flags of a delta and of a Match that have the origin of a row behind the watermark.
const (
	deltaIsBehind = 1 << 1
	matchIsBehind = 1 << 2
)

// AppendDelta appends a row of a side, 0 or 1, as Interval takes it. behind is nil unless the row is behind the watermark. It
// then locates the row's record, in a form of the sender's choice.
func AppendDelta(dst []byte, side int, time int64, behind, wire []byte) []byte {
	if behind == nil {
		dst = append(dst, byte(side))
	} else {
		dst = enc.AppendBytes(append(dst, byte(side)|deltaIsBehind), behind)
	}
	return append(binary.AppendVarint(dst, time), wire...)
}

// Match is what an Interval emits: a row of each side, or one unmatched row. Time is the later time of a pair or, for an
// unmatched row, the latest time at which it could have matched.
type Match struct {
	Has  [2]bool
	Rows [2][]byte
	Time int64
	// LateOrigin locates the record of a row that has arrived behind the watermark. If it is nil, the result cannot be late.
	LateOrigin []byte
}

func (j *Match) append(dst []byte) []byte {
	var flags byte
	if j.LateOrigin != nil {
		flags = matchIsBehind
	}
	for side, has := range j.Has {
		if has {
			flags |= 1 << side
		}
	}
	dst = binary.AppendVarint(append(dst, flags), j.Time)
	if j.LateOrigin != nil {
		dst = enc.AppendBytes(dst, j.LateOrigin)
	}
	dst = enc.AppendBytes(dst, j.Rows[0])
	return append(dst, j.Rows[1]...)
}

// ReadMatch decodes what an Interval emits.
func ReadMatch(b []byte) (j Match, err error) {
	r := enc.NewReader(b)
	flags := r.Byte()
	j.Time = r.Varint()
	if flags&matchIsBehind != 0 {
		j.LateOrigin = r.Bytes()
	}
	j.Rows[0] = r.Bytes()
	j.Rows[1] = r.Rest()
	for side := range j.Has {
		j.Has[side] = flags&(1<<side) != 0
	}
	return j, r.Err()
}

// Key implements plan.Operator.
func (o *Interval) Key(c *plan.KeyContext, key, old []byte, deltas [][]byte) (val []byte, keep bool, err error) {
	o.earliest, old = splitOverdue(old)
	val, keep, err = o.key(c, key, old, deltas)
	if keep && c.Now < o.earliest { // a new source has lowered the watermark
		val = withOverdue(o.earliest, val)
	}
	return val, keep, err
}

func (o *Interval) key(c *plan.KeyContext, key, old []byte, deltas [][]byte) ([]byte, bool, error) {
	o.fresh = slices.Grow(o.fresh[:0], len(deltas))[:len(deltas)]
	for i, b := range deltas {
		r := enc.NewReader(b)
		flags := r.Byte()
		var behind []byte
		if flags&deltaIsBehind != 0 {
			behind = r.Bytes()
		}
		time := r.Varint()
		side := int(flags &^ deltaIsBehind)
		if r.Err() != nil || side > 1 {
			return nil, false, enc.ErrMalformed
		}
		o.fresh[i] = joinRow{side: side, time: time, wire: r.Rest(), behind: behind}
	}
	o.matchless = len(o.fresh) > 0 && o.nullKeys.MatchesNothing(key)
	if o.matchless { // only the rows that will be emitted alone have to wait
		o.fresh = slices.DeleteFunc(o.fresh, func(r joinRow) bool { return !o.Alone[r.side] })
	}
	sortRows(o.fresh)
	if inMaps(old) || len(old) > maxJoinValue && !o.inOneValue {
		return o.keyInMaps(c, key, old)
	}
	if err := o.load(old); err != nil {
		return nil, false, opstate.Corrupt(err)
	}
	if err := o.useSegments(c, key); err != nil {
		return nil, false, err
	}
	if old == nil && len(o.fresh) > 0 && o.fresh[0].inSegment {
		return nil, false, o.match(c)
	}
	waiting, err := o.process(c, func(*joinRow) {})
	if err != nil || len(waiting) == 0 {
		return nil, false, err
	}
	o.val = o.store(o.val[:0], waiting)
	return o.val, true, nil
}

// process matches the fresh rows and emits the results. It returns the rows that still wait, in order, and calls drop
// with the others.
func (o *Interval) process(c *plan.KeyContext, drop func(*joinRow)) (waiting []joinRow, _ error) {
	if err := o.match(c); err != nil {
		return nil, err
	}
	all := o.merge()
	waiting = all[:0]
	needsEveryPair := o.Pairs || o.ConditionCanFail
	lastSide, lastTime := -1, int64(0)
	for i := range all {
		r := &all[i]
		if r.inSegment {
			continue
		}
		// Unless every pair is needed, a matched row serves only as a match for the other side. One for each time suffices.
		repeats := r.side == lastSide && r.time == lastTime
		needless := !needsEveryPair && (r.met && !o.Alone[1-r.side] || !o.Alone[r.side] && repeats && o.condition == nil)
		lastSide, lastTime = r.side, r.time
		deadline := o.deadline(r.side, r.time)
		if !needless && deadline >= c.Now {
			waiting = append(waiting, *r)
			continue
		}
		drop(r)
		if o.unmatched(r) && deadline >= c.Cutoff { // the match of an earlier row may be among the missing input
			j := Match{Time: max(deadline, o.earliest)}
			j.Has[r.side], j.Rows[r.side] = true, r.wire
			if err := o.send(c, &j); err != nil {
				return nil, err
			}
		}
	}
	return waiting, nil
}

// match brings each fresh row together with the kept rows and the fresh ones before it.
func (o *Interval) match(c *plan.KeyContext) error {
	if len(o.fresh) == 0 || o.matchless {
		return nil
	}
	for side := range o.waited {
		o.waited[side].reset()
		o.arrived[side].reset()
	}
	for i := range o.kept {
		p := &o.waited[o.kept[i].side]
		p.rows = append(p.rows, &o.kept[i])
	}
	for i := range o.fresh {
		r := &o.fresh[i]
		from, to := o.reach(r.side, r.time)
		kept, anyKept := o.waited[1-r.side].within(from, to, o.Pairs || o.condition != nil)
		fresh, anyFresh := o.arrived[1-r.side].within(from, to, o.Pairs || o.condition != nil)
		r.met = o.Alone[r.side] && (anyKept || anyFresh) && o.condition == nil
		o.arrived[r.side].rows = append(o.arrived[r.side].rows, r)
		for len(kept)+len(fresh) > 0 {
			var s *joinRow
			if len(fresh) == 0 || len(kept) > 0 && kept[0].compare(fresh[0]) <= 0 {
				s, kept = kept[0], kept[1:]
			} else {
				s, fresh = fresh[0], fresh[1:]
			}
			if err := o.pair(c, r, s); err != nil {
				return err
			}
		}
	}
	return nil
}

// pair brings together two rows whose times match.
func (o *Interval) pair(c *plan.KeyContext, r, s *joinRow) error {
	c.Meter.Examine(1)
	j := Match{Has: [2]bool{true, true}, Time: max(r.time, s.time), LateOrigin: r.behind}
	if j.LateOrigin == nil {
		j.LateOrigin = s.behind
	}
	j.Rows[r.side], j.Rows[s.side] = r.wire, s.wire
	if o.condition != nil {
		if ok, err := o.condition(c, j.Rows[0], j.Rows[1], 1); !ok {
			return err
		}
		r.met = o.Alone[r.side]
	}
	s.met = s.met || o.Alone[s.side]
	if !o.Pairs {
		return nil
	}
	return o.send(c, &j)
}

func (o *Interval) send(c *plan.KeyContext, j *Match) error {
	if c.Pairs.Emit != nil && j.LateOrigin == nil {
		return c.Pairs.Emit(j.Rows[0], j.Rows[1], j.Time)
	}
	o.row = j.append(o.row[:0])
	return c.Emit(o.row)
}

// merge returns the kept and the fresh rows in order.
func (o *Interval) merge() []joinRow {
	kept, fresh := o.kept, o.fresh
	if len(kept) == 0 {
		return fresh
	}
	o.merged = o.merged[:0]
	for len(kept) > 0 && len(fresh) > 0 {
		if kept[0].compare(&fresh[0]) <= 0 {
			o.merged = append(o.merged, kept[0])
			kept = kept[1:]
		} else {
			o.merged = append(o.merged, fresh[0])
			fresh = fresh[1:]
		}
	}
	o.merged = append(append(o.merged, kept...), fresh...)
	return o.merged
}

// Wake implements plan.Operator.
func (o *Interval) Wake(val []byte) int64 {
	_, val = splitOverdue(val)
	if inMaps(val) {
		if h, err := readMapsHead(val); err == nil && h.wake != math.MaxInt64 {
			return h.wake
		}
		return plan.NoWake
	}
	r := enc.NewReader(val)
	end := int64(math.MaxInt64)
	for len(r.Rest()) > 0 {
		side, t := int(r.Byte()&1), r.Varint()
		r.Bytes()
		if t >= end {
			break
		}
		end = min(end, opstate.Plus(o.deadline(side, t), 1))
		if o.Between == nil {
			break // both sides wait equally long
		}
	}
	if r.Err() != nil || end == math.MaxInt64 {
		return plan.NoWake
	}
	return end
}

// joinMet is the flag of a stored row that has found a match.
const joinMet = 2

func (r *joinRow) flags() byte {
	if r.met {
		return byte(r.side) | joinMet
	}
	return byte(r.side)
}

func (o *Interval) store(dst []byte, rows []joinRow) []byte {
	for i := range rows {
		r := &rows[i]
		dst = enc.AppendBytes(binary.AppendVarint(append(dst, r.flags()), r.time), r.wire)
	}
	return dst
}

func (o *Interval) load(b []byte) error {
	o.kept = o.kept[:0]
	r := enc.NewReader(b)
	for len(r.Rest()) > 0 {
		flags := r.Byte()
		o.kept = append(o.kept, joinRow{side: int(flags & 1), met: flags&joinMet != 0, time: r.Varint(), wire: r.Bytes()})
	}
	return r.Err()
}

// Nesting implements plan.Nesting.
func (*Interval) Nesting() {}

// DescribeRetention implements plan.RetentionDescriber.
func (o *Interval) DescribeRetention() (waiting, output string) {
	if o.Window != nil {
		return "until its window closes", ""
	}
	longest := max(o.deadline(0, 0), o.deadline(1, 0))
	return plan.Duration(time.Duration(longest)) + " of event time, until no other row can match it", ""
}

// WaitsWith implements plan.Waiting. A join that emits only pairs emits nothing when its rows stop waiting.
func (o *Interval) WaitsWith() string {
	if o.Alone == [2]bool{} {
		return ""
	}
	return "unmatched row"
}

// Waits implements plan.Waiting.
func (o *Interval) Waits(val []byte) (count, until int64, err error) {
	until = math.MinInt64
	_, val = splitOverdue(val)
	switch {
	case opstate.IsNode(val):
		return 0, until, nil
	case inMaps(val):
		h, err := readMapsHead(val)
		return h.unmatched, h.until, err
	}
	err = o.load(val)
	for _, r := range o.kept {
		if o.unmatched(&r) {
			count, until = count+1, max(until, opstate.Plus(o.deadline(r.side, r.time), 1))
		}
	}
	return count, until, err
}

// IntervalSchema returns the schema of the state in which the rows of an interval join wait. values may be nil.
func IntervalSchema(name string, key, values []state.Column) state.Schema {
	return state.Schema{Name: name, Kind: "opaque", Key: key, Values: values}
}

// InstallInterval turns an exchange without a state into an interval join with the settings of op. It returns the state in
// which rows wait; the caller sets its TimeSources.
func InstallInterval(e *plan.Exchange, waiting state.Schema, op Interval) *plan.State {
	keys := newSlotKeys(len(waiting.Key))
	newOperator := func() plan.Operator {
		j := &Interval{
			Within: op.Within, Between: op.Between, Window: op.Window, Pairs: op.Pairs, Alone: op.Alone,
			ConditionCanFail: op.ConditionCanFail, nullKeys: e.NullKeys,
		}
		if op.NewCondition != nil {
			j.condition = op.NewCondition()
		}
		if !op.IsInner() {
			return j
		}
		j.segments = &segments{keys: keys}
		return innerJoin{j}
	}
	st := &plan.State{Schema: waiting, Reach: op.longestReach(), Delay: op.longestWait(), Withholds: op.Alone != [2]bool{}}
	st.Lags = op.IsInner()
	st.Settings = plan.SettingsOf("interval join", op)
	e.Kind = &plan.Process{State: st, NewOperator: newOperator}
	return st
}
