package compute

import (
	"cmp"
	"fmt"
	"maps"

	"github.com/RaduBerinde/btreemap"

	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/op/sliding"
	"github.com/tridentd/tridentd/internal/plan"
)

// windowSet holds the windows of each windowed state, by its name. It is a value: copied when it changes.
type windowSet map[string]stateWindows

// stateWindows are the windows of one state, in trees that share their unchanged nodes with those of earlier batches.
// A batch therefore pays only for the windows that it changes. The zero value has none. Only a result of editable may
// be changed.
type stateWindows struct {
	open   timetable // a window is due at its dueTime
	closed timetable // a window is due at its dropTime. It is empty for a state that never drops them
	// runEnds has the numbers of the open windows whose successor is not open, if the state has plan.State.HidesOpen.
	runEnds btreemap.BTreeMap[int64, struct{}]
	unsent  int // how many of the open windows are unsent
}

// timetable lists windows by their encoded starts, and by the times at which they are due.
type timetable struct {
	byStart btreemap.BTreeMap[string, listedWindow]
	byDue   btreemap.BTreeMap[dueWindow, struct{}]
}

type listedWindow struct {
	// closedAt is the batch time at which the window closed, in milliseconds since 1970. It is 0, hasEnded or isUnsent
	// while the window is open.
	closedAt int64
	due      int64
}

type dueWindow struct {
	due   int64
	start string
}

func compareDue(a, b dueWindow) int {
	return cmp.Or(cmp.Compare(a.due, b.due), cmp.Compare(a.start, b.start))
}

// cloneTree takes the tree by value, because Clone writes to its receiver, which other batches may be reading.
func cloneTree[K, V any](tree btreemap.BTreeMap[K, V], compare func(a, b K) int) btreemap.BTreeMap[K, V] {
	const degree = 16
	if tree.Len() == 0 {
		return *btreemap.New[K, V](degree, compare)
	}
	return *tree.Clone()
}

func (t timetable) editable() timetable {
	return timetable{cloneTree(t.byStart, cmp.Compare), cloneTree(t.byDue, compareDue)}
}

// add adds a window that is not listed.
func (t *timetable) add(start string, w listedWindow) {
	t.byStart.ReplaceOrInsert(start, w)
	t.byDue.ReplaceOrInsert(dueWindow{w.due, start}, struct{}{})
}

// remove reports whether the window was listed.
func (t *timetable) remove(start string) bool {
	_, w, isListed := t.byStart.Get(start) // Delete would copy nodes even for a missing key
	if isListed {
		t.byStart.Delete(start)
		t.byDue.Delete(dueWindow{w.due, start})
	}
	return isListed
}

// firstDue returns the earliest time at which a window is due, or Never.
func (t timetable) firstDue() int64 {
	if first, _, found := t.byDue.Min(); found {
		return first.due
	}
	return Never
}

// dueBy returns the starts of the windows that are due at or before a time.
func (t timetable) dueBy(at int64) (starts []string) {
	for w := range t.byDue.Ascend(btreemap.Min[dueWindow](), btreemap.Max[dueWindow]()) {
		if w.due > at {
			break
		}
		starts = append(starts, w.start)
	}
	return starts
}

// all yields the windows in the order of their starts.
func (t timetable) all(yield func(start string, w listedWindow) bool) {
	t.byStart.AscendFunc(btreemap.Min[string](), btreemap.Max[string](), yield)
}

// hasBetween reports whether a window starts after one start and before another.
func (t timetable) hasBetween(after, before string) bool {
	for range t.byStart.Ascend(btreemap.GT(after), btreemap.LT(before)) {
		return true
	}
	return false
}

// editable returns a copy that can be changed. Its cost does not depend on the number of windows.
func (w stateWindows) editable() stateWindows {
	return stateWindows{w.open.editable(), w.closed.editable(), cloneTree(w.runEnds, cmp.Compare), w.unsent}
}

func (w stateWindows) String() string {
	return fmt.Sprint(maps.Collect(w.open.all), maps.Collect(w.closed.all))
}

// closedAt returns the listedWindow.closedAt of a window.
func (w stateWindows) closedAt(start string) (_ int64, isKnown bool) {
	_, listed, isKnown := w.open.byStart.Get(start)
	if !isKnown {
		_, listed, isKnown = w.closed.byStart.Get(start)
	}
	return listed.closedAt, isKnown
}

// put sets the listedWindow.closedAt of a window of st.
func (w *stateWindows) put(st *plan.State, start string, closedAt int64) {
	if was, _ := w.closedAt(start); was == isUnsent {
		w.unsent--
	}
	if closedAt == isUnsent {
		w.unsent++
	}
	wasOpen := w.open.remove(start)
	w.closed.remove(start)
	if isOpen(closedAt) {
		w.open.add(start, listedWindow{closedAt, dueTime(st, start, closedAt)})
	} else if win := st.Schema.Window; !neverDrops(win) {
		w.closed.add(start, listedWindow{closedAt, dropTime(win, closedAt)})
	}
	if st.HidesOpen && wasOpen != isOpen(closedAt) {
		windows := sliding.Number(st.Schema.Window)
		number := windows.Latest(startOf(st.Schema.Name, start))
		w.updateRunEnd(&windows, number-1)
		w.updateRunEnd(&windows, number)
	}
}

func encodedStart(windows *sliding.Windows, number int64) string {
	return string(value.AppendKeyTime(nil, windows.Start(number)))
}

func (w *stateWindows) updateRunEnd(windows *sliding.Windows, number int64) {
	isOpenAt := func(number int64) bool { return w.open.byStart.Has(encodedStart(windows, number)) }
	if isOpenAt(number) && !isOpenAt(number+1) {
		w.runEnds.ReplaceOrInsert(number, struct{}{})
	} else if w.runEnds.Has(number) {
		w.runEnds.Delete(number)
	}
}

// addUnopened adds the starts of those windows of a span that are not open. It skips each run of open ones at once.
func (w stateWindows) addUnopened(starts map[string]struct{}, windows *sliding.Windows, span sliding.Span) {
	for number := span.From; number < span.To; number++ {
		if start := encodedStart(windows, number); !w.open.byStart.Has(start) {
			starts[start] = struct{}{}
			continue
		}
		for last := range w.runEnds.Ascend(btreemap.GE(number), btreemap.Max[int64]()) {
			number = min(last, span.To-1)
			break
		}
	}
}
