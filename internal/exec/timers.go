package exec

import (
	"bytes"
	"context"
	"fmt"
	"math"
	"slices"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/enc"
	"github.com/tridentd/tridentd/internal/invariant"
	"github.com/tridentd/tridentd/internal/value"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/state"
)

// TimersState is the state that indexes the operators' timers by time. It is derived from the operators' own states
// and changes in the same commits: a key has one row if Operator.Wake returns a time for its value, and none otherwise.
const TimersState = "_timers"

// TimersSchema describes it. There are no values.
func TimersSchema() state.Schema {
	return state.Schema{
		Name: TimersState, Kind: "opaque",
		Key: []state.Column{{Name: "state", Type: "string"}, {Name: "wake", Type: "timestamp"}, {Name: "key", Type: "bytes"}},
	}
}

// never is later than every timer.
const never = math.MaxInt64

func timersOf(name string) []byte { return value.AppendKeyString(nil, name) }

func timerKey(name string, wake int64, key []byte) []byte {
	return value.AppendKeyBytes(value.AppendKeyTime(timersOf(name), wake), key)
}

// decodeTimer reads what follows timersOf in a row's key.
func decodeTimer(b []byte) (wake int64, key []byte, err error) {
	at, rest, err := value.DecodeKey(b)
	if err == nil {
		var k value.Value
		if k, rest, err = value.DecodeKey(rest); err == nil && len(rest) == 0 && at.Kind() == value.Time && k.Kind() == value.Bytes {
			return at.Nanos(), k.Bytes(), nil
		}
	}
	return 0, nil, batch.NewError(batch.Permanent, batch.CodeStoreDamaged, "load timers",
		fmt.Errorf("state %s, key %x: it is no timer", TimersState, b), remedyRestore)
}

// timerOf reads a key that this process has made, or that dueTimers has read already.
func timerOf(b []byte) (wake int64, key []byte) {
	wake, key, err := decodeTimer(b)
	if err != nil {
		panic("exec: " + err.Error())
	}
	return wake, key
}

// dueTimers returns, by shard, the sorted keys of an operator's state whose timers fire at time now, and a hint for the
// next timer after those.
func (e *env) dueTimers(ctx context.Context, prior past, name string, now int64) (byShard [][][]byte, next int64, _ error) {
	if first, known := prior.wakes[name]; known && first > now {
		return nil, first, nil
	}
	due := map[string]struct{}{}
	lead := timersOf(name)
	next = never
	snap, err := e.db().Snapshot()
	if err != nil {
		return nil, 0, err
	}
	defer snap.Close() //nolint:errcheck // it only reads
	for row, err := range snap.Scan(ctx, TimersState, lead, enc.PrefixEnd(lead)) {
		if err != nil {
			return nil, 0, err
		}
		wake, _, err := decodeTimer(row.Key[len(lead):])
		if err != nil {
			return nil, 0, err
		}
		if wake > now {
			next = wake
			break
		}
		due[string(row.Key)] = struct{}{}
	}
	for _, b := range slices.Backward(prior.overlays) { // the oldest first
		o := b[TimersState]
		if o == nil {
			continue
		}
		for _, m := range o.shards {
			for k, v := range m { // order: a key is there once
				if !bytes.HasPrefix([]byte(k), lead) {
					continue
				}
				switch wake, _ := timerOf([]byte(k)[len(lead):]); {
				case v == nil:
					delete(due, k)
				case wake > now:
					next = min(next, wake)
				default:
					due[k] = struct{}{}
				}
			}
		}
	}
	if len(due) == 0 {
		return nil, next, nil
	}
	byShard = make([][][]byte, e.shards)
	for k := range due { // order: sorted below
		_, key := timerOf([]byte(k)[len(lead):])
		shard := state.ShardOf(key, e.shards)
		byShard[shard] = append(byShard[shard], key)
	}
	for _, keys := range byShard {
		slices.SortFunc(keys, bytes.Compare)
	}
	return byShard, next, nil
}

// firstTimer is the earliest committed timer of an operator's state.
func firstTimer(ctx context.Context, db *pebblestate.DB, name string) (int64, error) {
	snap, err := db.Snapshot()
	if err != nil {
		return 0, err
	}
	defer snap.Close() //nolint:errcheck // it only reads
	lead := timersOf(name)
	for row, err := range snap.Scan(ctx, TimersState, lead, enc.PrefixEnd(lead)) {
		if err != nil {
			return 0, err
		}
		wake, _, err := decodeTimer(row.Key[len(lead):])
		return wake, err
	}
	return never, nil
}

// assertWakes checks the hints of the last committed batch against the stored timers.
func assertWakes(ctx context.Context, db *pebblestate.DB, wakes map[string]int64) {
	for name, hint := range wakes { // order: only checks
		first, err := firstTimer(ctx, db, name)
		invariant.Check(err != nil || hint <= first, "state %s has a timer at %d, before its hint %d", name, first, hint)
	}
}
