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
	// queue is what open has found in pending.queue.
	queue []byte
	// lostLast is set if summary.last may be the time of a timer that has been cancelled.
	lostLast bool
	// postponedBefore is the time before which timers were due in an earlier batch already. See maxCatchUp.
	postponedBefore int64
	key, flag       []byte
}

// open loads what save has stored, or no timers if that is nil.
func (t *timers) open(x *index.Index, stored []byte) error {
	p, err := readPending(stored)
	if err != nil {
		return err
	}
	t.summary = p.summary
	t.queue = p.queue
	t.lostLast = false
	t.byTime.Open(x, 0, p.timers)
	t.postponedBefore = txstate.NoTime
	if t.isStalled() {
		t.postponedBefore = t.wake
	}
	return nil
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

// save appends the timers, and nothing if there are none. Those that are still due wait until the clock advances.
func (t *timers) save(dst []byte, now int64) []byte {
	if t.count == 0 {
		return dst
	}
	return t.saveWith(dst, max(t.first(), now+1), nil)
}

// saveWith appends the timers together with a saved queue, which may be nil.
func (t *timers) saveWith(dst []byte, wake int64, queue []byte) []byte {
	switch {
	case t.count == 0:
		t.last = txstate.NoTime
	case t.lostLast:
		for last := range t.byTime.Before(t.keyOf(math.MaxInt64)) {
			t.last = opstate.TimeOf(last.Key)
			break
		}
	}
	t.wake = wake
	return t.byTime.Save(pending{summary: t.summary, queue: queue}.append(dst))
}
