package aggregate

import (
	"math"
	"time"

	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/internal/op/accum"
	"github.com/tridentd/tridentd/internal/op/keyedwindow"
	"github.com/tridentd/tridentd/internal/op/opstate"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/window"
)

// AppendSessionTime appends what follows the head (Lateness.AppendHead) of a row in sessions, before its arguments. late
// holds the fields that are emitted if the row is late. If the aggregate is AppendOnly, it is instead a keyedwindow.Delta
// with the record of a row that may be late.
func AppendSessionTime(dst []byte, at int64, late []byte) []byte {
	return enc.AppendBytes(opstate.AppendTime(dst, at), late)
}

// sessions is the operator of a Retracting with sessions. It keeps the rows of open sessions in order of time, and
// accumulators for each of those sessions. An insert can merge two sessions and a retraction can split one. Either moves
// the rows of the smaller part.
//
// A change is late if its row is earlier than all rows of open sessions, and either is before the end of a closed session, or
// would form a session alone that would have closed. So every row that an open session has can be retracted, and no row of a
// closed one is counted again.
type sessions struct {
	keyedwindow.Output
	gap, retention int64
	forwardsLate   bool
	late           lateChanges

	c    *plan.KeyContext
	key  []byte
	head sessionsHead
	// timings has a NextEnd, which ends the stored value if there is an allowed lateness.
	timings keyedwindow.Timings
	// rows counts the time and the arguments of each row. open has the sessions by start, and accumulators has their
	// aggregates by number. closed has the end and the start of the sessions whose results are retained.
	// The last of those stays for at least a gap, with the value resultExpired once its result is gone.
	rows, open, accumulators, closed opstate.Map
	changed                          opstate.Marks // the starts of the open sessions that have no result in the output

	current       *aggregate
	loaded        uint64 // the number of the session in current; 0 for none
	parts         [2]opstate.Cursor
	val, row, buf []byte
}

type sessionsHead struct {
	wake, lastEnd    int64
	open, lastNumber uint64
}

func readSessionsHead(r *enc.Reader) sessionsHead {
	return sessionsHead{r.Varint(), r.Varint(), r.Uvarint(), r.Uvarint()}
}

// session is an open session. Its rows are those whose times are at least start and before end.
type session struct {
	start, end, rows int64
	number           uint64
}

func sessionOf(e opstate.Entry, found bool) (session, bool) {
	if !found {
		return session{}, false
	}
	r := enc.NewReader(e.Value)
	return session{opstate.TimeOf(e.Key), r.Varint(), r.Varint(), r.Uvarint()}, true
}

func (o *sessions) maps() [4]*opstate.Map {
	return [...]*opstate.Map{&o.rows, &o.open, &o.accumulators, &o.closed}
}

// timeKey returns a key that is valid until the next call.
func (o *sessions) timeKey(at int64) []byte {
	o.buf = opstate.AppendTime(o.buf[:0], at)
	return o.buf
}

// Key implements plan.Operator.
func (o *sessions) Key(c *plan.KeyContext, key, old []byte, _ [][]byte) (_ []byte, keep bool, err error) {
	o.c = c
	o.key = key
	o.head = sessionsHead{}
	o.loaded = 0
	r := enc.NewReader(old)
	if old != nil {
		o.head = readSessionsHead(r)
	}
	for id, m := range o.maps() {
		var saved []byte
		if old != nil {
			saved = r.Bytes()
		}
		m.Open(c.Index, id, saved)
	}
	o.timings.Begin(o.Emit, c.Now, int64(o.late.allowed))
	if len(r.Rest()) > 0 { // an edit may have removed the allowed lateness
		o.timings.NextEnd = r.Varint()
	}
	if err := r.Done(); err != nil {
		return nil, false, opstate.Corrupt(err)
	}
	o.changed.Restart(c.Index)
	defer o.changed.Restart(c.Index)
	for _, step := range [...]func() error{o.apply, o.publish, o.sendUnsent, o.announce, o.close} {
		if err := step(); err != nil {
			return nil, false, accum.Failure(key, "aggregate", err)
		}
	}
	o.expire()
	return o.save(), o.head.open > 0 || !o.closed.Empty(), nil
}

func (o *sessions) save() []byte {
	o.unload()
	h := &o.head
	nextEnd := int64(math.MaxInt64)
	if o.late.allowed > 0 {
		if next, ok := o.firstEndingAfter(o.c.Now); ok {
			nextEnd = next.end
		}
		nextEnd = o.timings.ToStore(nextEnd)
	}
	if first, ok := sessionOf(o.open.Front()); ok {
		last, _ := sessionOf(o.open.Preceding(o.timeKey(math.MaxInt64)))
		h.wake, h.lastEnd = min(h.wake, o.closingTime(first.end), keyedwindow.WakeFor(nextEnd)), last.end
	}
	o.val = enc.AppendUvarint(enc.AppendUvarint(enc.AppendVarint(enc.AppendVarint(o.val[:0], h.wake), h.lastEnd), h.open), h.lastNumber)
	for _, m := range o.maps() {
		o.val = m.AppendSaved(o.val)
	}
	if o.late.allowed > 0 {
		o.val = enc.AppendVarint(o.val, nextEnd)
	}
	return o.val
}

// closingTime returns the watermark that closes a session with the given end.
func (o *sessions) closingTime(end int64) int64 { return opstate.Plus(end, int64(o.late.allowed)) }

// firstEndingAfter returns the first open session whose end is later than a time.
func (o *sessions) firstEndingAfter(at int64) (session, bool) {
	if s, ok := sessionOf(o.open.Preceding(o.timeKey(at))); ok && s.end > at {
		return s, true
	}
	return sessionOf(o.open.AtOrAfter(o.timeKey(at)))
}

// apply applies the inserts and then the retractions, so that an update never splits a session only to merge it again.
func (o *sessions) apply() error {
	firstOpen := int64(math.MaxInt64)
	if e, ok := o.rows.Front(); ok {
		firstOpen = opstate.TimeOf(e.Key)
	}
	closedUntil := int64(math.MinInt64)
	if e, ok := o.closed.Preceding(o.timeKey(math.MaxInt64)); ok {
		closedUntil = opstate.TimeOf(e.Key)
	}
	defer o.late.flush(o.c, o.key)
	for _, retracting := range [...]bool{false, true} {
		for change := range o.c.Changes.All() {
			r := enc.NewReader(change.Row)
			head := readHead(r)
			at := opstate.ReadTime(r)
			fields := r.Bytes()
			change.Row = r.Rest()
			if r.Err() != nil {
				return r.Err()
			}
			var err error
			isTooOld := at < closedUntil || o.timings.Closes(opstate.Plus(at, o.gap))
			switch late := head.Lateness != Applied && at < firstOpen && isTooOld; {
			case late && retracting:
				err = o.turnAway(head, change, at, fields)
			case late || retracting != change.Retracts():
			case retracting:
				err = o.retract(head, change, at)
			default:
				err = o.insert(change, at)
			}
			if err != nil {
				return err
			}
		}
	}
	return nil
}

func (o *sessions) turnAway(head rowHead, change plan.Change, at int64, fields []byte) error {
	if o.current.AppendOnly {
		d, err := keyedwindow.ReadDelta(fields)
		if err == nil {
			d.Reject(o.c, o.late.step, o.gap, o.late.allowed)
		}
		return err
	}
	o.late.note(o.c, o.key, head, change, at)
	for n := change.Count(); n > 0 && o.forwardsLate; n-- {
		if err := o.Send(o.c, keyedwindow.Row{Kind: keyedwindow.Late, Start: at, Cells: fields}); err != nil {
			return err
		}
	}
	return nil
}

func (o *sessions) rowKey(at int64, arguments []byte) []byte {
	o.row = append(opstate.AppendTime(o.row[:0], at), arguments...)
	return o.row
}

func (o *sessions) insert(change plan.Change, at int64) error {
	s := session{start: at, end: opstate.Plus(at, o.gap)}
	before, hasBefore := sessionOf(o.open.Preceding(o.timeKey(at + 1)))
	after, hasAfter := sessionOf(o.open.AtOrAfter(o.timeKey(at + 1)))
	if hasBefore && before.end > at {
		if err := o.absorb(&s, before); err != nil {
			return err
		}
	}
	if hasAfter && after.start < s.end {
		if err := o.absorb(&s, after); err != nil {
			return err
		}
	}
	if s.number == 0 {
		o.head.lastNumber++
		s.number = o.head.lastNumber
	}
	if err := o.use(s.number); err != nil {
		return err
	}
	o.rows.Add(o.rowKey(at, change.Row), change.Count())
	s.rows += change.Count()
	o.place(s)
	return o.current.addRows(o.c, change)
}

// absorb merges an open session into s, which is not currently among the open sessions. It keeps the accumulators of
// the larger session.
func (o *sessions) absorb(s *session, part session) error {
	if err := o.withdraw(part); err != nil {
		return err
	}
	small, large := *s, part
	if small.rows > large.rows {
		small, large = large, small
	}
	*s = session{min(s.start, part.start), max(s.end, part.end), s.rows + part.rows, large.number}
	if small.rows == 0 {
		return nil
	}
	if err := o.drop(small.number); err != nil {
		return err
	}
	if err := o.use(large.number); err != nil {
		return err
	}
	if small.start < large.start { // its end may have grown over the other's first rows
		small.end = large.start
	}
	return o.addRange(o.current, small, 1)
}

// addRange inserts the rows of a session into an aggregate, or retracts them if sign is -1.
func (o *sessions) addRange(to *aggregate, s session, sign int64) error {
	for e := range o.rows.From(opstate.AppendTime(nil, s.start)) {
		if opstate.TimeOf(e.Key) >= s.end {
			break
		}
		if err := to.addRows(o.c, plan.Change{Row: e.Key[opstate.TimeSize:], Weight: sign * e.Count}); err != nil {
			return err
		}
	}
	return nil
}

func (o *sessions) retract(head rowHead, change plan.Change, at int64) error {
	if o.rows.Count(o.rowKey(at, change.Row)) < -change.Weight { // its session closed before a new source lowered the watermark
		o.late.note(o.c, o.key, head, change, at)
		return nil
	}
	s, _ := sessionOf(o.open.Preceding(o.timeKey(at + 1)))
	if err := o.withdraw(s); err != nil {
		return err
	}
	if err := o.use(s.number); err != nil {
		return err
	}
	o.rows.Add(o.rowKey(at, change.Row), change.Weight)
	s.rows += change.Weight
	if s.rows == 0 {
		return o.drop(s.number)
	}
	if err := o.current.addRows(o.c, change); err != nil {
		return err
	}
	before, hasBefore := o.rows.Preceding(o.timeKey(at))
	after, hasAfter := o.rows.AtOrAfter(o.timeKey(at))
	switch {
	case !hasBefore || opstate.TimeOf(before.Key) < s.start:
		s.start = opstate.TimeOf(after.Key)
	case !hasAfter || opstate.TimeOf(after.Key) >= s.end:
		s.end = opstate.Plus(opstate.TimeOf(before.Key), o.gap)
	case opstate.Plus(opstate.TimeOf(before.Key), o.gap) <= opstate.TimeOf(after.Key):
		return o.split(s, opstate.Plus(opstate.TimeOf(before.Key), o.gap), opstate.TimeOf(after.Key))
	}
	o.place(s)
	return nil
}

// split places the two parts of the current session, of which one ends at end and the other begins at start.
func (o *sessions) split(s session, end, start int64) error {
	parts := [...]session{{start: s.start, end: end}, {start: start, end: s.end}}
	for n, part := range parts {
		o.parts[n].Seek(&o.rows, o.timeKey(part.start))
	}
	n := 0 // the parts are counted in turns, until the smaller one ends
	for ; o.parts[n].Valid() && opstate.TimeOf(o.parts[n].Entry().Key) < parts[n].end; n = 1 - n {
		parts[n].rows += o.parts[n].Entry().Count
		o.parts[n].Next()
	}
	o.head.lastNumber++
	small, large := parts[n], parts[1-n]
	small.number = o.head.lastNumber
	large.number = s.number
	large.rows = s.rows - small.rows
	o.place(small)
	o.place(large)
	if err := o.addRange(o.current, small, -1); err != nil {
		return err
	}
	if err := o.use(small.number); err != nil {
		return err
	}
	return o.addRange(o.current, small, 1)
}

// withdraw removes a session from the open ones, and its result from the output.
func (o *sessions) withdraw(s session) error {
	start := o.timeKey(s.start)
	o.open.Delete(start)
	o.head.open--
	if _, changed := o.changed.Get(start); changed {
		o.changed.Delete(start)
		return nil
	}
	o.c.Output.Delete(o.RowKey(s.start, s.end, o.key))
	return o.Send(o.c, keyedwindow.Row{Kind: keyedwindow.Merged, Start: s.start, End: s.end})
}

// place adds a session to the open ones.
func (o *sessions) place(s session) {
	o.val = enc.AppendUvarint(enc.AppendVarint(enc.AppendVarint(o.val[:0], s.end), s.rows), s.number)
	o.open.Set(o.timeKey(s.start), o.val)
	o.changed.Mark(o.timeKey(s.start))
	o.head.open++
}

func numberKey(number uint64) []byte { return enc.AppendUint64(nil, number) }

// use makes o.current the aggregate of a session.
func (o *sessions) use(number uint64) error {
	if o.loaded == number {
		return nil
	}
	o.unload()
	o.loaded = number
	saved, _ := o.accumulators.Get(numberKey(number))
	o.current.firstMap = len(o.maps()) + int(number)*len(o.current.Functions)
	return o.current.load(o.c, saved)
}

func (o *sessions) unload() {
	if o.loaded != 0 {
		o.current.save()
		o.accumulators.Set(numberKey(o.loaded), o.current.val)
	}
	o.loaded = 0
}

// drop deletes the aggregate of a session.
func (o *sessions) drop(number uint64) error {
	if err := o.use(number); err != nil {
		return err
	}
	o.current.clear()
	o.accumulators.Delete(numberKey(number))
	o.loaded = 0
	return nil
}

// evaluate leaves the cells of a session in o.current.
func (o *sessions) evaluate(s session) error {
	if err := o.use(s.number); err != nil {
		return err
	}
	return o.current.evaluate(o.key)
}

// result is evaluate, and emits the result.
func (o *sessions) result(kind keyedwindow.RowKind, timing window.Timing, s session) error {
	if err := o.evaluate(s); err != nil {
		return err
	}
	return o.Send(o.c, keyedwindow.Row{Kind: kind, Timing: timing, Start: s.start, End: s.end, Cells: o.current.cells})
}

// publish writes the results of the sessions that have changed.
func (o *sessions) publish() error {
	for mark := range o.changed.All() {
		s, _ := sessionOf(o.open.AtOrAfter(mark.Key))
		var err error
		if timing, isSent := o.timings.OfChange(s.end); isSent {
			err = o.result(keyedwindow.Update, timing, s)
		} else {
			err = o.evaluate(s)
		}
		if err != nil {
			return err
		}
		o.c.Output.Put(o.RowKey(s.start, s.end, o.key), o.current.cells)
	}
	return nil
}

// sendUnsent emits the sessions for which keyedwindow.Timings.IsUnsent is true.
func (o *sessions) sendUnsent() error {
	if !o.timings.MayHaveUnsent() {
		return nil
	}
	for s, ok := o.firstEndingAfter(o.timings.NextEnd - 1); ok; s, ok = o.firstEndingAfter(s.end) {
		if !o.timings.IsUnsent(s.end) {
			continue
		}
		if err := o.result(keyedwindow.Update, 0, s); err != nil {
			return err
		}
	}
	return nil
}

// announce emits the sessions that are due on time.
func (o *sessions) announce() error {
	if o.timings.NextEnd > o.c.Now || o.Emit&plan.EmitOnTime == 0 {
		return nil
	}
	for s, ok := o.firstEndingAfter(o.timings.NextEnd - 1); ok && s.end <= o.c.Now; s, ok = o.firstEndingAfter(s.end) {
		if !o.timings.IsDue(s.end) {
			continue
		}
		if err := o.result(keyedwindow.Update, window.OnTime, s); err != nil {
			return err
		}
	}
	return nil
}

// close closes the sessions whose closing time the clock has reached, and forgets their rows.
func (o *sessions) close() error {
	for s, ok := sessionOf(o.open.Front()); ok && o.timings.Closes(s.end); s, ok = sessionOf(o.open.Front()) {
		if err := o.result(keyedwindow.Final, o.timings.OfClosing(s.end), s); err != nil {
			return err
		}
		if err := o.drop(s.number); err != nil {
			return err
		}
		for e, ok := o.rows.Front(); ok && opstate.TimeOf(e.Key) < s.end; e, ok = o.rows.Front() {
			o.rows.Add(e.Key, -e.Count)
		}
		o.open.Delete(o.timeKey(s.start))
		o.head.open--
		o.closed.Set(opstate.AppendTime(o.timeKey(s.end), s.start), nil)
	}
	return nil
}

// resultExpired is the value of an entry of sessions.closed whose result has been removed.
var resultExpired = []byte{1}

// expire removes the results whose retention has ended, and sets the timer for the next.
func (o *sessions) expire() {
	for e, ok := o.closed.Front(); ok; e, ok = o.closed.Front() {
		end := opstate.TimeOf(e.Key)
		if len(e.Value) == 0 {
			o.head.wake = opstate.Plus(o.closingTime(end), o.retention)
			if o.head.wake > o.c.Now {
				return
			}
			o.c.Output.Expire(o.RowKey(opstate.TimeOf(e.Key[opstate.TimeSize:]), end, o.key))
		}
		o.head.wake = opstate.Plus(o.closingTime(end), o.gap)
		if _, hasLater := o.closed.Following(e.Key); !hasLater && o.head.wake > o.c.Now {
			o.closed.Set(e.Key, resultExpired)
			return
		}
		o.closed.Delete(e.Key)
	}
	o.head.wake = math.MaxInt64
}

// Wake implements plan.Operator.
func (*sessions) Wake(val []byte) int64 { return opstate.WakeAt(enc.NewReader(val).Varint()) }

// Retime implements plan.Retiming, for a shorter allowed lateness. The next batch sets the key's timer again.
func (o *sessions) Retime(row plan.StoredRow, before plan.Retimed) (val []byte, wake int64, _ error) {
	r := enc.NewReader(row.Value)
	wake = min(r.Varint(), max(before.Watermark, plan.NoWake+1))
	o.val = append(enc.AppendVarint(o.val[:0], wake), r.Rest()...)
	return o.val, o.Wake(o.val), r.Err()
}

// WaitsWith implements plan.Waiting.
func (*sessions) WaitsWith() string { return "session" }

// Waits implements plan.Waiting.
func (o *sessions) Waits(val []byte) (count, until int64, err error) {
	r := enc.NewReader(val)
	h := readSessionsHead(r)
	if h.open == 0 {
		return 0, math.MinInt64, r.Err()
	}
	return int64(h.open), o.closingTime(h.lastEnd), r.Err()
}

// DescribeRetention implements plan.RetentionDescriber.
func (o *sessions) DescribeRetention() (waiting, output string) {
	return "the rows of a session while it is open", plan.KeptFor(time.Duration(o.retention), "after the session has closed")
}
