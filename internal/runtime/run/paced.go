package run

import (
	"context"
	"iter"
	"sync/atomic"
	"time"

	"github.com/tridentd/tridentd/txstate"
)

// imageDelay is the least time between the snapshot for an image and the switch to that image.
const imageDelay = 10 * followPoll

// pacedJournal gives followers time to read the writes that an image replaces. A follower that misses one of them has
// to reload the whole store. Appends continue during the delay.
type pacedJournal struct {
	txstate.Journal
	appended atomic.Bool // no image is delayed before the first Append, because opening the store waits for one
}

// Append implements txstate.Journal.
func (j *pacedJournal) Append(ctx context.Context, after, to txstate.Mark, record []byte) error {
	j.appended.Store(true)
	return j.Journal.Append(ctx, after, to, record)
}

// Replace implements txstate.Journal. It delays the end of the records, and with it the switch.
func (j *pacedJournal) Replace(ctx context.Context, at txstate.Mark, records iter.Seq2[[]byte, error]) error {
	if !j.appended.Load() {
		return j.Journal.Replace(ctx, at, records)
	}
	due := time.Now().Add(imageDelay)
	return j.Journal.Replace(ctx, at, func(yield func([]byte, error) bool) {
		for record, err := range records {
			if !yield(record, err) {
				return
			}
		}
		if !expires(time.Until(due), ctx.Done()) {
			yield(nil, ctx.Err())
		}
	})
}
