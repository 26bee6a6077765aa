package updater

import (
	"math"

	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/internal/base/index"
	"github.com/tridentd/tridentd/internal/op/opstate"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/txstate"
)

// summary precedes the stored timers of a key. It can be read without the index.
type summary struct{ wake, count, last int64 }

func readSummary(r *enc.Reader) summary {
	return summary{wake: r.Varint(), count: int64(r.Uvarint()), last: r.Varint()}
}

func (s summary) append(dst []byte) []byte {
	dst = enc.AppendVarint(dst, s.wake)
	dst = enc.AppendUvarint(dst, uint64(s.count))
	return enc.AppendVarint(dst, s.last)
}

// summarized has the methods of an operator whose stored values begin with a summary.
type summarized struct{}

// Wake implements plan.Operator.
func (summarized) Wake(val []byte) int64 { return enc.NewReader(val).Varint() }

// Holds implements plan.Holding. An updater without a timer handler follows no source, so nothing waits in it.
func (s summarized) Holds(own *plan.State) (plan.Holder, bool) {
	h := own.ClockHolder(s.WaitsWith())
	h.IsSensitive = true
	return h, own.Clock == plan.ClockEvent || len(own.AwaitedSources) > 0
}

// WaitsWith implements plan.Waiting.
func (summarized) WaitsWith() string { return "timer" }

// Waits implements plan.Waiting.
func (summarized) Waits(val []byte) (count, until int64, err error) {
	r := enc.NewReader(val)
	s := readSummary(r)
	return s.count, max(s.last, s.wake), r.Err()
}

// timers is the set of one key's timers on one clock. The runtime has a single timer for each key, which stands for the
// first one.
type timers struct {
	summary
	byTime opstate.Map
	number int   // of byTime
	now    int64 // the time of the clock
	// end is the end of the key's window if that is on this clock, and otherwise never. count leaves it out.
	end int64
	// queue and second are what open has found in the fields of pending with these names.
	queue, second []byte
	// lostLast is set if summary.last may be the time of a timer that has been cancelled.
	lostLast bool
	// postponedBefore is the time before which timers were due in an earlier batch already. See maxCatchUp.
	postponedBefore  int64
	key, flag, saved []byte
}

// open loads what save has stored, or no timers if that is nil.
func (t *timers) open(x *index.Index, stored []byte) error {
	p, err := readPending(stored)
	if err != nil {
		return err
	}
	t.summary = p.summary
	t.queue = p.queue
	t.second = p.second
	t.end = never
	t.lostLast = false
	t.byTime.Open(x, t.number, p.timers)
	t.postponedBefore = txstate.NoTime
	if t.isStalled() {
		t.postponedBefore = t.wake
	}
	return nil
}

// forget drops the timers, whose rows in the index the caller has deleted.
func (t *timers) forget() {
	t.count = 0
	t.end = never
}

// isStalled reports whether the batch that stored the timers has left some that were due.
func (t *timers) isStalled() bool {
	if t.queue == nil {
		return t.first() < t.wake
	}
	header := readQueueHeader(enc.NewReader(t.queue))
	return header.isStalled()
}

// never is later than any watermark can pass.
const never = math.MaxInt64

// first returns the time of the first timer, or never.
func (t *timers) first() int64 {
	if first, ok := t.byTime.Front(); ok {
		return opstate.TimeOf(first.Key)
	}
	return never
}

func (t *timers) keyOf(at int64) []byte {
	t.key = opstate.AppendTime(t.key[:0], at)
	return t.key
}

func (t *timers) has(at int64) bool {
	if at > t.last { // the usual case needs no read
		return false
	}
	_, found := t.byTime.Get(t.keyOf(at))
	return found
}

func (t *timers) set(timer Stamp) {
	if t.has(timer.Time) {
		return
	}
	t.flag = enc.AppendBool(t.flag[:0], timer.MayBeLate)
	t.byTime.Set(t.keyOf(timer.Time), t.flag)
	t.count++
	t.last = max(t.last, timer.Time)
}

func (t *timers) cancel(at int64) {
	if t.has(at) {
		t.byTime.Delete(t.keyOf(at))
		t.count--
		t.lostLast = t.lostLast || at == t.last
	}
}

// pop removes and returns the first timer, if it is due.
func (t *timers) pop(now int64) (_ Stamp, ok bool) {
	first, ok := t.byTime.Front()
	if !ok || opstate.TimeOf(first.Key) > now {
		return Stamp{}, false
	}
	t.byTime.Delete(first.Key)
	t.count--
	at := opstate.TimeOf(first.Key)
	return Stamp{Time: at, MayBeLate: enc.NewReader(first.Value).Bool() || at < t.postponedBefore}, true
}

// save appends the timers together with those of the second clock, which may be nil. It appends nothing if there are
// none. Those that are still due wait until the clock advances.
func (t *timers) save(dst, second []byte) []byte {
	switch {
	case t.count > 0 || t.end != never:
		return t.saveWith(dst, max(min(t.first(), t.end), t.now+1), pending{second: second})
	case second != nil:
		return t.saveWith(dst, plan.NoWake, pending{second: second})
	}
	return dst
}

// saveWith appends the timers together with the queue and the second clock of p.
func (t *timers) saveWith(dst []byte, wake int64, p pending) []byte {
	switch {
	case t.count == 0:
		t.last = txstate.NoTime
	case t.lostLast:
		for last := range t.byTime.Before(t.keyOf(math.MaxInt64)) {
			t.last = opstate.TimeOf(last.Key)
			break
		}
	}
	p.summary = summary{wake: wake, count: t.count, last: t.last}
	if t.end != never {
		p.count++
		p.last = t.end
	}
	return t.byTime.Save(p.append(dst))
}
