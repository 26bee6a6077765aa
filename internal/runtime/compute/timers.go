package compute

import (
	"bytes"
	"context"
	"errors"
	"math"
	"slices"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/base/remedy"
	"github.com/tridentd/tridentd/internal/base/spill"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/exchange"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/state"
)

// TimersState is the state that indexes the operators' timers by time. It is derived from the operators' own states
// and changes in the same commits: a key has one row if Operator.Wake returns a time for its value, and none otherwise.
// The keys in the pages of a shard share one row, with the earliest of their times (see package paging).
const TimersState = "_timers"

// TimersSchema describes TimersState. Its rows have only keys.
func TimersSchema() state.Schema {
	return state.Schema{
		Name: TimersState, Kind: "opaque",
		Key: []state.Column{{Name: "state", Type: "string"}, {Name: "wake", Type: "timestamp"}, {Name: "key", Type: "bytes"}},
	}
}

// Never is later than every timer.
const Never = math.MaxInt64

func timersOf(name string) []byte { return value.AppendKeyString(nil, name) }

// appendTimer appends what follows timersOf in the key of a timer's row.
func appendTimer(dst []byte, wake int64, key []byte) []byte {
	return value.AppendKeyBytes(value.AppendKeyTime(dst, wake), key)
}

// timerRows passes the rows that changes of a state's timers set or delete to put, and returns the earliest new timer.
func timerRows(name string, changes []timerChange, mem *arena, put func(key, val []byte)) (first int64) {
	var buf [128]byte
	key := value.AppendKeyString(buf[:0], name)
	lead, first := len(key), int64(Never)
	for _, t := range changes {
		if t.was != plan.NoWake {
			key = appendTimer(key[:lead], t.was, t.key)
			put(mem.copy(key), nil)
		}
		if t.now != plan.NoWake {
			key, first = appendTimer(key[:lead], t.now, t.key), min(first, t.now)
			put(mem.copy(key), []byte{})
		}
	}
	return first
}

// TimerKey returns the key of the row for the timer of a key of an operator's state.
func TimerKey(name string, wake int64, key []byte) []byte {
	return appendTimer(timersOf(name), wake, key)
}

// ParseTimerKey is the inverse of TimerKey, without the name.
func ParseTimerKey(row []byte) (wake int64, key []byte, err error) {
	return decodeTimer(afterColumns(row, 1))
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
	return 0, nil, phrase.NewError(batch.Permanent, batch.CodeStoreDamaged, "load timers",
		phrase.Errorf("%s, key %x: not a valid timer", phrase.State(TimersState), b), remedy.Restore)
}

// dueTimers returns, by shard, the sorted keys of an operator's state whose timers fire at time now, and a hint for the
// next timer after those.
func (s *Stages) dueTimers(
	ctx context.Context, j *Job, prior Past, name string, now int64,
) (keys exchange.Due, next int64, _ error) {
	hint, known := prior.Wakes.Of(name)
	if known && hint > now {
		return keys, hint, nil
	}
	lead := timersOf(name)
	from, end := lead, enc.PrefixEnd(lead)
	if known { // the scan need not step over the tombstones of earlier timers
		from = value.AppendKeyTime(slices.Clone(lead), hint)
	}
	later := enc.PrefixEnd(value.AppendKeyTime(slices.Clone(lead), now))
	// No spill.Account tracks these keys, so all that may read timers at once share the limit.
	limit := j.Space.Quarter() / max(s.cfg.Slots, 1)
	if j.early != nil {
		limit /= s.maxEarlyRuns()
	}
	// first is the earliest timer after now, which may have been deleted since.
	committed, first, err := s.cfg.Store().ShortQueueHead(ctx, TimersState, lead, from, later, limit)
	var disk *spill.Sorter
	if errors.Is(err, pebblestate.ErrLongQueue) {
		disk = j.Space.NewSorter()
		first, err = s.sortTimers(ctx, prior, lead, KeySpan{From: from, To: later}, disk)
	}
	if err != nil {
		return keys, 0, err
	}
	due := make([][]state.Write, s.Shards) // by the shard of the timer's row
	for _, key := range committed {
		shard := state.ShardOf(key, s.Shards)
		due[shard] = append(due[shard], state.Write{Op: state.Set, Key: key})
	}
	for _, b := range slices.Backward(prior.Overlays) { // the oldest first
		if b[TimersState] == nil {
			continue
		}
		for shard, writes := range b[TimersState].shards {
			due[shard] = applyWrites(due[shard], between(writes, from, later))
			writes = between(writes, later, end)
			i := slices.IndexFunc(writes, func(w state.Write) bool { return w.Op == state.Set })
			if i >= 0 && (first == nil || bytes.Compare(writes[i].Key, first) < 0) {
				first = writes[i].Key
			}
		}
	}
	next = Never
	if first != nil {
		if next, _, err = decodeTimer(first[len(lead):]); err != nil {
			return keys, 0, err
		}
	}
	keys.Shards, err = keysOfTimers(due, len(lead))
	if disk == nil {
		return keys, next, err
	}
	for shard, held := range keys.Shards {
		for _, key := range held {
			disk.Add(shard, spill.Entry{Key: key})
		}
	}
	return exchange.Due{Runs: disk.Runs()}, next, err
}

// sortTimers adds the keys of the committed timers in a span to a sorter, except for those that a batch in flight has
// written. It returns the row of the first timer after the span, or nil.
func (s *Stages) sortTimers(ctx context.Context, prior Past, lead []byte, due KeySpan, to *spill.Sorter) (first []byte, _ error) {
	snap, err := s.cfg.Store().Snapshot()
	if err != nil {
		return nil, err
	}
	defer snap.Close() //nolint:errcheck // it only reads
	// A scan in key order would read ahead in all shards at once.
	for shard := range s.Shards {
		if err := ctx.Err(); err != nil {
			return nil, err
		}
		for row, err := range snap.ScanShard(ctx, TimersState, shard, due.From, enc.PrefixEnd(lead)) {
			if err != nil {
				return nil, err
			}
			if bytes.Compare(row.Key, due.To) >= 0 {
				if first == nil || bytes.Compare(row.Key, first) < 0 {
					first = row.Key
				}
				break
			}
			if prior.hasWrittenTimer(shard, row.Key) {
				continue
			}
			_, key, err := decodeTimer(row.Key[len(lead):])
			if err != nil {
				return nil, err
			}
			to.Add(state.ShardOf(key, s.Shards), spill.Entry{Key: key})
		}
	}
	return first, nil
}

// hasWrittenTimer reports whether an uncommitted batch has set or deleted a row of TimersState.
func (p *Past) hasWrittenTimer(shard int, key []byte) bool {
	return slices.ContainsFunc(p.Overlays, func(b Overlays) (known bool) {
		if o := b[TimersState]; o != nil {
			_, known, _ = o.get(shard, key) // the overlays of earlier batches are in memory
		}
		return known
	})
}

// keysOfTimers extracts the operator's keys from rows of TimersState, and returns them sorted and by shard, or nil if
// there are none. lead is the length of the prefix that timersOf returns.
func keysOfTimers(timers [][]state.Write, lead int) (byShard [][][]byte, _ error) {
	for _, rows := range timers {
		for _, row := range rows {
			_, key, err := decodeTimer(row.Key[lead:])
			if err != nil {
				return nil, err
			}
			if byShard == nil {
				byShard = make([][][]byte, len(timers))
			}
			shard := state.ShardOf(key, len(timers))
			byShard[shard] = append(byShard[shard], key)
		}
	}
	for _, keys := range byShard {
		slices.SortFunc(keys, bytes.Compare)
	}
	return byShard, nil
}

// FirstTimer is the earliest committed timer of an operator's state.
func FirstTimer(ctx context.Context, db Store, name string) (int64, error) {
	return Wakes(nil).FirstTimer(ctx, db, name)
}

// FirstTimer is like the function, but starts at the hint, and so skips the tombstones of earlier timers. w must belong
// to the last committed batch.
func (w Wakes) FirstTimer(ctx context.Context, db Store, name string) (int64, error) {
	snap, err := db.Snapshot()
	if err != nil {
		return 0, err
	}
	defer snap.Close() //nolint:errcheck // it only reads
	return w.FirstTimerIn(ctx, snap, name)
}

// FirstTimerIn is FirstTimer for a snapshot.
func (w Wakes) FirstTimerIn(ctx context.Context, snap *pebblestate.Snapshot, name string) (int64, error) {
	lead := timersOf(name)
	from := lead
	if hint, known := w.Of(name); known {
		from = value.AppendKeyTime(slices.Clone(lead), hint)
	}
	for row, err := range snap.Scan(ctx, TimersState, from, enc.PrefixEnd(lead)) {
		if err != nil {
			return 0, err
		}
		wake, _, err := decodeTimer(row.Key[len(lead):])
		return wake, err
	}
	return Never, nil
}
