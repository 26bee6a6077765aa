package migrate

import (
	"cmp"
	"context"
	"fmt"
	"iter"
	"strings"

	"github.com/tridentd/tridentd/internal/base/humanize"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/query"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/state"
)

// timer is a pending timer of an updater.
type timer struct {
	key string // encoded
	at  int64
}

func (t timer) compare(other timer) int {
	return cmp.Or(strings.Compare(t.key, other.key), cmp.Compare(t.at, other.at))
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

// timerChanges counts the keys whose timers differ.
type timerChanges struct {
	keys     int
	lastKey  string
	examples []timerChange
}

// timerChange has the first timer that a key loses, and the first that it gains. Either can be empty.
type timerChange struct{ key, lost, gained string }

// compareTimers compares two ordered sequences of timers.
func compareTimers(was, is iter.Seq2[timer, error]) (*timerChanges, error) {
	changes := new(timerChanges)
	nextOld, stopOld := iter.Pull2(was)
	defer stopOld()
	nextNew, stopNew := iter.Pull2(is)
	defer stopNew()
	old, oldErr, hasOld := nextOld()
	now, newErr, hasNew := nextNew()
	for (hasOld || hasNew) && oldErr == nil && newErr == nil {
		switch {
		case !hasNew || hasOld && old.compare(now) < 0:
			changes.add(timerChange{key: old.key, lost: plan.TimeText(old.at)})
			old, oldErr, hasOld = nextOld()
		case !hasOld || old != now:
			changes.add(timerChange{key: now.key, gained: plan.TimeText(now.at)})
			now, newErr, hasNew = nextNew()
		default:
			old, oldErr, hasOld = nextOld()
			now, newErr, hasNew = nextNew()
		}
	}
	return changes, cmp.Or(oldErr, newErr)
}

// add notes one timer. Those of a key must be added consecutively.
func (c *timerChanges) add(change timerChange) {
	if c.keys == 0 || change.key != c.lastKey {
		c.keys++
		c.lastKey = change.key
	}
	switch {
	case c.keys > maxExamples:
	case c.keys > len(c.examples):
		c.examples = append(c.examples, change)
	default:
		last := &c.examples[c.keys-1]
		last.lost = cmp.Or(last.lost, change.lost)
		last.gained = cmp.Or(last.gained, change.gained)
	}
}

func (c *timerChanges) String() string {
	var texts []string
	for _, e := range c.examples {
		texts = append(texts, fmt.Sprintf("%s from %s to %s",
			value.KeyText([]byte(e.key)), cmp.Or(e.lost, "none"), cmp.Or(e.gained, "none")))
	}
	return fmt.Sprintf("%s (%s)", humanize.Count(int64(c.keys), "key", "keys"), firstOf(texts, c.keys))
}
