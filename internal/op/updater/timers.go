package updater

import (
	"math"

	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/internal/base/index"
	"github.com/tridentd/tridentd/internal/op/opstate"
	"github.com/tridentd/tridentd/txstate"
)

// summary precedes the stored timers of a key. It can be read without the index.
type summary struct{ wake, count, last int64 }

func readSummary(r *enc.Reader) summary {
	return summary{wake: r.Varint(), count: int64(r.Uvarint()), last: r.Varint()}
}

// timers is the set of one key's timers. The runtime has a single timer for each key, which stands for the first one.
type timers struct {
	summary
	byTime opstate.Map
	// lostLast is set if summary.last may be the time of a timer that has been cancelled.
	lostLast bool
	// postponedBefore is the time before which timers were due in an earlier batch already. See maxCatchUp.
	postponedBefore int64
	key, flag       []byte
}

// open loads what save has stored, or no timers if that is nil.
func (t *timers) open(x *index.Index, stored []byte) error {
	t.summary = summary{last: txstate.NoTime}
	t.lostLast = false
	t.postponedBefore = txstate.NoTime
	r := enc.NewReader(stored)
	if stored != nil {
		t.summary = readSummary(r)
	}
	if r.Err() != nil {
		return opstate.Corrupt(r.Err())
	}
	t.byTime.Open(x, 0, r.Rest())
	if first, ok := t.byTime.Front(); ok && opstate.TimeOf(first.Key) < t.wake {
		t.postponedBefore = t.wake
	}
	return nil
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

// save appends the timers, and nothing if there are none. Those that are still due wait until the clock advances.
func (t *timers) save(dst []byte, now int64) []byte {
	first, ok := t.byTime.Front()
	if !ok {
		return dst
	}
	if t.lostLast {
		for last := range t.byTime.Before(t.keyOf(math.MaxInt64)) {
			t.last = opstate.TimeOf(last.Key)
			break
		}
	}
	dst = enc.AppendVarint(dst, max(opstate.TimeOf(first.Key), now+1))
	dst = enc.AppendUvarint(dst, uint64(t.count))
	dst = enc.AppendVarint(dst, t.last)
	return t.byTime.Save(dst)
}
