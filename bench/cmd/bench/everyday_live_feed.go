package main

import (
	"context"
	"iter"
	"sync"
	"time"

	"github.com/tridentd/tridentd/bench/internal/everyday"
)

// feed sends an input to its topics, a part at a time.
type feed struct {
	broker, prefix string
	next           func() (everyday.Record, bool)
	stop           func()

	mu     sync.Mutex // guards the fields below; a leaf
	orders int64      // sent by sendPaced
	// times, unless it is nil, has when each order was sent. That is the zero time for an order that was sent twice.
	times map[string]time.Time
}

func newFeed(broker, prefix string, in everyday.Input) *feed {
	f := &feed{broker: broker, prefix: prefix}
	f.next, f.stop = iter.Pull(in.Records())
	return f
}

// send sends the records up to a number of further orders, or to the end of the input.
func (f *feed) send(ctx context.Context, orders int64) error {
	return everyday.Send(ctx, f.broker, f.prefix, f.take(orders))
}

// sendPaced is send with rate orders in a second.
func (f *feed) sendPaced(ctx context.Context, orders int64, rate int) error {
	return everyday.Send(ctx, f.broker, f.prefix, f.observe(everyday.Paced(f.take(orders), rate)))
}

func (f *feed) take(orders int64) iter.Seq[everyday.Record] {
	return func(yield func(everyday.Record) bool) {
		for orders > 0 {
			r, ok := f.next()
			if !ok || !yield(r) {
				return
			}
			if _, ok := r.(everyday.Order); ok {
				orders--
			}
		}
	}
}

func (f *feed) observe(records iter.Seq[everyday.Record]) iter.Seq[everyday.Record] {
	return func(yield func(everyday.Record) bool) {
		for r := range records {
			if o, ok := r.(everyday.Order); ok {
				f.note(o.ID)
			}
			if !yield(r) {
				return
			}
		}
	}
}

func (f *feed) note(order string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.orders++
	if _, isRepeated := f.times[order]; isRepeated {
		f.times[order] = time.Time{}
	} else if f.times != nil {
		f.times[order] = time.Now()
	}
}

// startTiming makes sentAt know the orders from now on, and forget the earlier ones.
func (f *feed) startTiming() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.times = map[string]time.Time{}
}

// sentAt returns when an order was sent, or the zero time if that is unknown or ambiguous.
func (f *feed) sentAt(order string) time.Time {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.times[order]
}

func (f *feed) sent() (orders int64) {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.orders
}
