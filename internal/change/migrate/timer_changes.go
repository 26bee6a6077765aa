package migrate

import (
	"cmp"
	"context"
	"iter"

	"github.com/tridentd/tridentd/internal/runtime/query"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/state"
)

// timer is a pending timer of an updater.
type timer struct {
	key string // encoded
	at  int64
}

// timersIn yields the timers in a state, ordered by key and time.
func timersIn(ctx context.Context, db *pebblestate.DB, s state.Schema) iter.Seq2[timer, error] {
	return func(yield func(timer, error) bool) {
		snap, err := db.Snapshot()
		if err != nil {
			yield(timer{}, err)
			return
		}
		defer snap.Close() //nolint:errcheck // it only reads
		stopped := false
		err = query.EachTimerIn(ctx, snap, s, func(key []byte, at int64) error {
			stopped = !yield(timer{string(key), at}, nil)
			if stopped {
				return context.Canceled
			}
			return nil
		})
		if err != nil && !stopped {
			yield(timer{}, err)
		}
	}
}

// sameTimers reports whether two ordered sequences of timers are equal.
func sameTimers(was, is iter.Seq2[timer, error]) (bool, error) {
	next, stop := iter.Pull2(is)
	defer stop()
	for old, oldErr := range was {
		now, err, exists := next()
		if oldErr != nil || err != nil || !exists || old != now {
			return false, cmp.Or(oldErr, err)
		}
	}
	_, err, hasMore := next()
	return !hasMore, err
}
