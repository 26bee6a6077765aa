package backlog

import (
	"maps"
	"slices"
)

// This file is the model of allowed lateness, timings and early results. It keeps the records of each open window, and
// uses no code of the engine. All times are seconds.

// lateWindows are the settings of a case.
type lateWindows struct {
	Size, Slide int64 // Slide is 0 for sessions, whose gap is Size
	Lateness    int64
	HasEarly    bool
	Interval    int64
	Distinct    bool // the result is the number of distinct values, and not their sum
	// Changing makes the records pass through a table, so that the aggregate is one that can retract.
	Changing bool
}

func (w lateWindows) showsEarly() bool { return w.HasEarly || w.Lateness == 0 }

type windowID struct{ K, Start, End int64 }

func (a windowID) overlaps(b windowID) bool { return a.K == b.K && a.Start < b.End && b.Start < a.End }

// pane is a result.
type pane struct {
	V      int64
	Timing string
}

// justEnded is the timing of a window that gets a late record in the batch in which it ends. It is on time or corrected.
const justEnded = "on_time or corrected"

type lateModel struct {
	lateWindows
	watermark   int64 // by which the next batch goes
	previous    int64 // by which the last batch has gone
	open        map[windowID][]int64
	unsent      map[windowID]bool  // the open windows that have changed since their last result
	quiet       map[windowID]int64 // by the result of pacer: the batch time until which early results are held back
	rejected    int
	closedUntil map[int64]int64 // by key: the end of its last closed session

	// shown has the latest result of each window, without the sessions that have been replaced.
	shown map[windowID]pane
}

func newLateModel(w lateWindows) *lateModel {
	return &lateModel{
		lateWindows: w, open: map[windowID][]int64{}, unsent: map[windowID]bool{}, quiet: map[windowID]int64{},
		shown: map[windowID]pane{}, closedUntil: map[int64]int64{},
	}
}

// pacer returns what shares an interval of early results with a window.
func (m *lateModel) pacer(id windowID) windowID {
	if m.Slide == 0 {
		return windowID{K: id.K}
	}
	return id
}

func (m *lateModel) isClosed(end int64) bool { return end+m.Lateness <= m.watermark }

// addToFixed returns the tumbling or sliding windows that take a record. A table's row still changes its open windows if
// it is late.
func (m *lateModel) addToFixed(r record) (changed []windowID, isLate bool) {
	for start := r.At - r.At%m.Slide; start+m.Size > r.At; start -= m.Slide {
		if m.isClosed(start + m.Size) {
			isLate = true
		} else {
			changed = append(changed, windowID{r.K, start, start + m.Size})
		}
	}
	if isLate && !m.Changing {
		return nil, true
	}
	for _, id := range changed {
		m.open[id] = append(m.open[id], r.V)
	}
	return changed, isLate
}

// add returns the windows that take a record.
func (m *lateModel) add(r record) (changed []windowID, isLate bool) {
	if m.Slide > 0 {
		return m.addToFixed(r)
	}
	alone := windowID{r.K, r.At, r.At + m.Size}
	if m.isClosed(alone.End) || r.At < m.closedUntil[r.K] {
		return nil, true
	}
	merged, values := alone, []int64{r.V}
	for id, its := range m.open {
		if id.overlaps(alone) {
			merged = windowID{r.K, min(merged.Start, id.Start), max(merged.End, id.End)}
			values = append(values, its...)
			delete(m.open, id)
		}
	}
	m.open[merged] = values
	return []windowID{merged}, false
}

func (m *lateModel) valueOf(values []int64) (sum int64) {
	if m.Distinct {
		return int64(len(slices.Compact(slices.Sorted(slices.Values(values)))))
	}
	for _, v := range values {
		sum += v
	}
	return sum
}

// timingOf returns the timing of the result that a window has in this batch, or "" if it has none.
func (m *lateModel) timingOf(id windowID, isChanged bool, clock int64) string {
	switch ends := m.previous < id.End; {
	case m.isClosed(id.End):
		return "final"
	case id.End > m.watermark:
		if m.showsEarly() && m.unsent[id] && m.quiet[m.pacer(id)] <= clock {
			return "early"
		}
	case ends && isChanged:
		return justEnded
	case ends:
		return "on_time"
	case isChanged:
		return "corrected"
	}
	return ""
}

// batch returns the results of a batch with the given timestamp.
func (m *lateModel) batch(records []record, clock int64) map[windowID]pane {
	changed := map[windowID]bool{}
	for _, r := range records {
		taken, isLate := m.add(r)
		if isLate {
			m.rejected++
		}
		for _, id := range taken {
			changed[id] = true
			m.unsent[id] = true
		}
	}
	results := map[windowID]pane{}
	for id, values := range m.open {
		if timing := m.timingOf(id, changed[id], clock); timing != "" {
			results[id] = pane{m.valueOf(values), timing}
		}
	}
	m.show(results, clock)
	m.previous = m.watermark
	for _, r := range records {
		m.watermark = max(m.watermark, r.At)
	}
	return results
}

func (m *lateModel) show(results map[windowID]pane, clock int64) {
	sent := slices.Collect(maps.Keys(results))
	maps.DeleteFunc(m.shown, func(id windowID, p pane) bool {
		isReplaced := m.open[id] == nil && p.Timing != "final"
		return isReplaced && (m.quiet[m.pacer(id)] <= clock || slices.ContainsFunc(sent, id.overlaps))
	})
	for id, p := range results {
		m.shown[id] = p
		delete(m.unsent, id)
		switch p.Timing {
		case "early":
			m.quiet[m.pacer(id)] = clock + m.Interval
		case "final":
			m.closedUntil[id.K] = max(m.closedUntil[id.K], id.End)
			delete(m.open, id)
		}
	}
}
