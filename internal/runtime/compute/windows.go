package compute

import (
	"bytes"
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

// hasEnded is the listedWindow.closedAt of a window that plan.EmitOnTime has sent, and that is open for its allowed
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

func loadWindows(ctx context.Context, db Store, states []*plan.State) (windowSet, error) {
	snap, err := db.Snapshot()
	if err != nil {
		return nil, err
	}
	defer snap.Close() //nolint:errcheck // it only reads
	all := windowSet{}
	err = scanWindows(ctx, snap, states, func(st *plan.State, start string, closedAt int64) {
		windows, isBegun := all[st.Schema.Name]
		if !isBegun {
			windows = windows.editable()
		}
		windows.put(st, start, closedAt)
		all[st.Schema.Name] = windows
	})
	return all, err
}

// scanWindows calls visit for each stored window of some states.
func scanWindows(
	ctx context.Context, snap *pebblestate.Snapshot, states []*plan.State, visit func(st *plan.State, start string, closedAt int64),
) error {
	byName := map[string]*plan.State{}
	for _, st := range states {
		byName[st.Schema.Name] = st
	}
	for row, err := range snap.Scan(ctx, windowsState, nil, nil) {
		if err != nil {
			return err
		}
		name, start, closedAt, err := decodeWindow(row.Key, row.Value)
		if err != nil {
			return phrase.NewError(batch.Permanent, batch.CodeStoreDamaged, "load windows",
				phrase.Errorf("%s, key %x: %w", phrase.State(windowsState), row.Key, err), remedy.Restore)
		}
		if st := byName[name]; st != nil {
			visit(st, start, closedAt)
		}
	}
	return nil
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
	all := map[string]UnclosedWindows{}
	horizonOf := map[*plan.State]watermark.Horizon{}
	for _, st := range states {
		all[st.Schema.Name] = UnclosedWindows{FirstEnd: Never}
		horizonOf[st] = horizons.Of(st)
	}
	err := scanWindows(ctx, snap, states, func(st *plan.State, key string, closedAt int64) {
		if !isOpen(closedAt) {
			return
		}
		open := all[st.Schema.Name]
		open.Count++
		open.FirstEnd = min(open.FirstEnd, dueTime(st, key, closedAt))
		if start := startOf(st.Schema.Name, key); horizonOf[st].IsFutureWindow(start, st.Schema.Window.End(start)) {
			open.Future++
		}
		all[st.Schema.Name] = open
	})
	maps.DeleteFunc(all, func(_ string, open UnclosedWindows) bool { return open.FirstEnd == Never })
	return all, err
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
	isWhole := size == len(val) || isEnded || IsUnsent(val)
	if n.Kind() != value.String || at.Kind() != value.Time || len(behind) > 0 || !isWhole || ms > math.MaxInt64 {
		return "", "", 0, errors.New("not a valid window")
	}
	if isEnded {
		return n.Str(), string(rest), hasEnded, nil
	}
	if IsUnsent(val) {
		return n.Str(), string(rest), isUnsent, nil
	}
	return n.Str(), string(rest), int64(ms), nil
}

// assembleWindows updates _windows. It opens the windows that the batch writes to for the first time, closes those that
// the previous batch's watermark has passed, and drops those whose retention has ended. A window that the batch writes
// to is never dropped: its watermark may have gone back because another source now counts for it.
// It returns an error if the open windows exceed the memory limit.
func (p *Program) assembleWindows(res *Result, before Carry) error {
	var changes rowLog
	var after windowSet // nil until it differs from that before the batch
	var added map[string][]string
	now := res.Job.Time.UnixMilli()
	for _, st := range p.Windowed {
		name := st.Schema.Name
		was, clock := before.windows[name], p.operatorClock(res.Job, st, before.Times)
		isDue := was.open.firstDue() <= clock || was.closed.firstDue() <= now
		if res.SetOf(name) == nil && len(res.starts[name]) == 0 && !isDue {
			continue
		}
		edit := windowsEdit{stateWindows: was, state: st, shards: p.Shards, rows: &changes}
		edit.advance(res, clock)
		if !edit.hasChanged {
			continue
		}
		if after == nil {
			after = windowSet{}
			maps.Copy(after, before.windows)
			res.Carry.windows = after
			added = map[string][]string{}
		}
		after[name] = edit.stateWindows
		added[name] = edit.added
	}
	res.add(writeSetOf(windowsState, changes.lastWrites()))
	return p.checkOpenWindows(res, added)
}

// windowsEdit applies one batch to the windows of one state, and to their rows in windowsState.
type windowsEdit struct {
	stateWindows // shared with the previous batch until hasChanged

	state  *plan.State
	shards int
	rows   *rowLog

	hasChanged bool
	added      []string // the starts of the windows that were not known
}

// advance is assembleWindows for one state.
func (e *windowsEdit) advance(res *Result, clock int64) {
	st := e.state
	win := st.Schema.Window
	name := st.Schema.Name
	now := res.Job.Time.UnixMilli()
	written := startsOf(res.SetOf(name))
	for _, start := range res.starts[name] {
		written[start] = struct{}{}
	}
	for start := range written { // order: each window by itself
		closed, isKnown := e.closedAt(start)
		reopens := !isOpen(closed) && st.Emit&plan.EmitCloses != 0
		isDueAgain := closed == hasEnded && (!emitsOnTime(st) || endOf(win, name, start) > clock)
		if !isKnown || reopens || isDueAgain {
			e.set(start, 0)
		}
		if !isKnown {
			e.added = append(e.added, start)
		}
	}
	var drop [][]byte
	for _, start := range e.closed.dueBy(now) {
		if _, isWritten := written[start]; !isWritten {
			drop = append(drop, []byte(start))
			e.write(start, nil)
			e.closed.remove(start)
		}
	}
	for _, start := range e.open.dueBy(clock) {
		if closed, _ := e.closedAt(start); closed == 0 && win.AllowedLateness > 0 && closingOf(win, name, start) > clock {
			e.set(start, hasEnded)
		} else {
			e.set(start, now)
		}
	}
	if len(drop) > 0 {
		slices.SortFunc(drop, bytes.Compare)
		res.dropWindows(name, drop, hasOverlays(st), e.shards)
		res.SetOf(name).DropSpans = closingSpans(drop, e.stateWindows)
	}
}

func (e *windowsEdit) set(start string, closedAt int64) {
	if closedAt == hasEnded {
		e.write(start, []byte(endedRow))
	} else {
		e.write(start, binary.AppendUvarint(nil, uint64(closedAt)))
	}
	e.put(e.state, start, closedAt)
}

// write writes or deletes the row of a window, and makes the windows editable.
func (e *windowsEdit) write(start string, row []byte) {
	if !e.hasChanged {
		e.stateWindows = e.editable()
		e.hasChanged = true
	}
	e.rows.put(e.shards, append(value.AppendKey(nil, value.StringOf(e.state.Schema.Name)), start...), row)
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
