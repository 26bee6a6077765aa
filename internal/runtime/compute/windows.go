package compute

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/base/remedy"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/watermark"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/state"
)

// windowsState is the state that remembers each windowed state's windows: when they closed, in batch time.
const windowsState = "_windows"

// WindowsSchema describes the state _windows.
func WindowsSchema() state.Schema {
	return state.Schema{
		Name: windowsState, Kind: "opaque",
		Key: []state.Column{{Name: "state", Type: "string"}, {Name: "window_start", Type: "timestamp"}},
	}
}

// windowSet holds the windows of each windowed state, by its name. It is a value: copied when it changes.
type windowSet map[string]stateWindows

// stateWindows are the windows of one state. The zero value has none.
type stateWindows struct {
	// closedAt holds, by encoded start, the batch time at which each window closed: milliseconds since 1970, or 0 or
	// hasEnded while it is open. It lacks the closed windows of a state that never drops them.
	closedAt map[string]int64
	// These spare a batch from reading closedAt. They are Never if there is no such window.
	earliestEnd  int64 // the earliest time at which an open window ends or closes
	earliestDrop int64 // the earliest time at which a closed window is dropped, in milliseconds
}

// hasEnded is the stateWindows.closedAt of a window that plan.EmitOnTime has sent, and that is open for its allowed
// lateness. Its row in windowsState is endedRow.
const hasEnded = -1

const endedRow = "\x00\x01"

func isOpen(closedAt int64) bool { return closedAt <= 0 }

// dueTime returns the clock at which an open window is next emitted, or closes.
func dueTime(st *plan.State, start string, closedAt int64) int64 {
	if closedAt != hasEnded && emitsOnTime(st) {
		return endOf(st.Schema.Window, st.Schema.Name, start)
	}
	return closingOf(st.Schema.Window, st.Schema.Name, start)
}

func newStateWindows(st *plan.State, closedAt map[string]int64) stateWindows {
	w := stateWindows{closedAt: closedAt, earliestEnd: Never, earliestDrop: Never}
	for start, closed := range closedAt { // order: minima
		if isOpen(closed) {
			w.earliestEnd = min(w.earliestEnd, dueTime(st, start, closed))
		} else {
			w.earliestDrop = min(w.earliestDrop, dropTime(st.Schema.Window, closed))
		}
	}
	return w
}

// neverDrops reports whether the retention of windows is so long that it cannot end. Only the store then lists the
// closed ones, so that their number affects neither the memory nor the cost of a batch.
func neverDrops(w *state.Window) bool {
	const century = 100 * 365 * 24 * time.Hour
	return w.Retention >= int64(century)
}

// dropTime returns when the retention of a closed window ends. Both times are in milliseconds.
func dropTime(w *state.Window, closed int64) int64 {
	return closed + w.Retention/int64(time.Millisecond)
}

// firstEnd returns the earliest time at which an open window ends or closes, or Never.
func (w stateWindows) firstEnd() int64 {
	if w.closedAt == nil {
		return Never
	}
	return w.earliestEnd
}

// mayChange reports whether a window may close by the state's clock, or be dropped at the batch time now.
func (w stateWindows) mayChange(clock, now int64) bool {
	return w.closedAt != nil && (w.earliestEnd <= clock || w.earliestDrop <= now)
}

func loadWindows(ctx context.Context, db Store, states []*plan.State) (windowSet, error) {
	snap, err := db.Snapshot()
	if err != nil {
		return nil, err
	}
	defer snap.Close() //nolint:errcheck // it only reads
	return windowsIn(ctx, snap, states)
}

func windowsIn(ctx context.Context, snap *pebblestate.Snapshot, states []*plan.State) (windowSet, error) {
	stored := map[string]map[string]int64{}
	needsClosed := map[string]bool{}
	for _, st := range states {
		needsClosed[st.Schema.Name] = !neverDrops(st.Schema.Window)
	}
	for row, err := range snap.Scan(ctx, windowsState, nil, nil) {
		if err != nil {
			return nil, err
		}
		name, start, closed, err := decodeWindow(row.Key, row.Value)
		if err != nil {
			return nil, phrase.NewError(batch.Permanent, batch.CodeStoreDamaged, "load windows",
				phrase.Errorf("%s, key %x: %w", phrase.State(windowsState), row.Key, err), remedy.Restore)
		}
		if stored[name] == nil {
			stored[name] = map[string]int64{}
		}
		if isOpen(closed) || needsClosed[name] {
			stored[name][start] = closed
		}
	}
	ws := windowSet{}
	for _, st := range states {
		ws[st.Schema.Name] = newStateWindows(st, stored[st.Schema.Name])
	}
	return ws, nil
}

// UnclosedWindows describes the open windows of a state.
type UnclosedWindows struct {
	Count    int64
	Future   int64 // of Count: those that can have only future rows
	FirstEnd int64
}

// OpenWindowsIn returns the open windows in a snapshot by the names of their states. It leaves out the states in which
// no window can close.
func OpenWindowsIn(
	ctx context.Context, p *plan.Plan, snap *pebblestate.Snapshot, horizons watermark.Horizons,
) (map[string]UnclosedWindows, error) {
	var states []*plan.State
	for _, e := range p.Exchanges {
		if rows := e.Rows(); rows != nil && rows.Schema.Window != nil {
			states = append(states, rows)
		}
	}
	windows, err := windowsIn(ctx, snap, states)
	if err != nil {
		return nil, err
	}
	all := map[string]UnclosedWindows{}
	for _, st := range states {
		name, horizon := st.Schema.Name, horizons.Of(st)
		w := windows[name]
		open := UnclosedWindows{FirstEnd: w.firstEnd()}
		for key, closed := range w.closedAt { // order: counts
			if !isOpen(closed) {
				continue
			}
			open.Count++
			start := startOf(name, key)
			if horizon.IsFutureWindow(start, st.Schema.Window.End(start)) {
				open.Future++
			}
		}
		if open.FirstEnd != Never {
			all[name] = open
		}
	}
	return all, nil
}

// WindowOf returns the encoded start of the window that a row of _windows describes, and the batch time at which it has
// closed. That is zero if it is open.
func WindowOf(key, val []byte) (start []byte, closedAt time.Time, _ error) {
	_, encoded, closed, err := decodeWindow(key, val)
	if !isOpen(closed) {
		closedAt = time.UnixMilli(closed)
	}
	return []byte(encoded), closedAt, err
}

// decodeWindow reads a row of windowsState: whose window it is, its encoded start, and when it closed.
func decodeWindow(key, val []byte) (name, start string, closed int64, err error) {
	n, rest, err := value.DecodeKey(key)
	if err != nil {
		return "", "", 0, err
	}
	at, behind, err := value.DecodeKey(rest)
	if err != nil {
		return "", "", 0, err
	}
	ms, size := binary.Uvarint(val)
	isEnded := string(val) == endedRow
	if n.Kind() != value.String || at.Kind() != value.Time || len(behind) > 0 || size != len(val) && !isEnded || ms > math.MaxInt64 {
		return "", "", 0, errors.New("not a valid window")
	}
	if isEnded {
		return n.Str(), string(rest), hasEnded, nil
	}
	return n.Str(), string(rest), int64(ms), nil
}

// assembleWindows updates _windows. It opens the windows that the batch writes to for the first time, closes those that
// the previous batch's watermark has passed, and drops those whose retention has ended. A window that the batch writes
// to is never dropped: its watermark may have gone back because another source now counts for it.
func (p *Program) assembleWindows(res *Result, before Carry) {
	var changes rowLog
	var after windowSet // nil until it differs from that before the batch
	now := res.Job.Time.UnixMilli()
	for _, st := range p.Windowed {
		name := st.Schema.Name
		was, clock := before.windows[name], p.operatorClock(res.Job, st, before.Times)
		if res.SetOf(name) == nil && len(res.starts[name]) == 0 && !was.mayChange(clock, now) {
			continue
		}
		closedAt := p.advanceWindows(res, st, was.closedAt, clock, &changes)
		if closedAt == nil {
			continue
		}
		if after == nil {
			after = windowSet{}
			maps.Copy(after, before.windows)
			res.Carry.windows = after
		}
		after[name] = newStateWindows(st, closedAt)
	}
	res.add(writeSetOf(windowsState, changes.lastWrites()))
}

// advanceWindows is assembleWindows for one state. It returns the new stateWindows.closedAt, or nil if that is as
// before.
func (p *Program) advanceWindows(res *Result, st *plan.State, before map[string]int64, clock int64, changes *rowLog) map[string]int64 {
	win := st.Schema.Window
	name := st.Schema.Name
	now := res.Job.Time.UnixMilli()
	closedAt := maps.Clone(before)
	if closedAt == nil {
		closedAt = map[string]int64{}
	}
	changed := false
	write := func(start string, row []byte) {
		changes.put(p.Shards, append(value.AppendKey(nil, value.StringOf(name)), start...), row)
		changed = true
	}
	put := func(start string, closed int64) {
		closedAt[start] = closed
		if closed == hasEnded {
			write(start, []byte(endedRow))
		} else {
			write(start, binary.AppendUvarint(nil, uint64(closed)))
		}
	}
	written := startsOf(res.SetOf(name))
	for _, start := range res.starts[name] {
		written[start] = struct{}{}
	}
	for start := range written { // order: each window by itself
		closed, isKnown := closedAt[start]
		reopens := !isOpen(closed) && st.Emit&plan.EmitCloses != 0
		isUnsent := closed == hasEnded && (!emitsOnTime(st) || endOf(win, name, start) > clock)
		if !isKnown || reopens || isUnsent {
			put(start, 0)
		}
	}
	var due []string
	for start, closed := range closedAt { // order: sorted below
		_, used := written[start]
		isDue := isOpen(closed) && dueTime(st, start, closed) <= clock
		expires := !isOpen(closed) && !used && dropTime(win, closed) <= now
		if isDue || expires {
			due = append(due, start)
		}
	}
	slices.Sort(due)
	var drop [][]byte
	for _, start := range due {
		if closedAt[start] == 0 && win.AllowedLateness > 0 && closingOf(win, name, start) > clock {
			put(start, hasEnded)
			continue
		}
		if isOpen(closedAt[start]) {
			put(start, now)
			if neverDrops(win) {
				delete(closedAt, start)
			}
			continue
		}
		drop = append(drop, []byte(start))
		delete(closedAt, start)
		write(start, nil)
	}
	if len(drop) > 0 {
		res.dropWindows(name, drop, hasOverlays(st), p.Shards)
		res.SetOf(name).DropSpans = closingSpans(drop, closedAt)
	}
	if !changed {
		return nil
	}
	return closedAt
}

// startsOf returns the encoded window starts with which the keys of a write set begin.
func startsOf(set *state.WriteSet) map[string]struct{} {
	starts := map[string]struct{}{}
	if set == nil {
		return starts
	}
	var last []byte
	for shard := range set.Shards {
		if set.Spilled == nil && len(set.Shards[shard]) == 0 {
			continue
		}
		for writes := range set.Pieces(shard) { //nolint:errcheck // the batch's space has any error
			for i := range writes {
				last = noteStart(starts, set.State, writes[i].Key, last)
			}
		}
	}
	return starts
}

// endOf is where the window with an encoded start ends.
func endOf(w *state.Window, name, start string) int64 { return w.End(startOf(name, start)) }

// closingOf returns the time at which the window with an encoded start closes.
func closingOf(w *state.Window, name, start string) int64 { return w.ClosingTime(startOf(name, start)) }

// startOf decodes the start of a window of the named state.
func startOf(name, start string) int64 {
	v, _, err := value.DecodeKey([]byte(start))
	if err != nil {
		panic(fmt.Sprintf("exec: state %s: window key %x: %v", name, start, err))
	}
	return v.Nanos()
}

// leadingTime returns the encoded time at the beginning of a key.
func leadingTime(name string, key []byte) []byte {
	_, rest, err := value.DecodeKey(key)
	if err != nil {
		panic(fmt.Sprintf("exec: state %s: key %x: %v", name, key, err))
	}
	return key[:len(key)-len(rest)]
}
