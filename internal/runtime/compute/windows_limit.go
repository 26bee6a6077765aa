package compute

import (
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/base/remedy"
	"github.com/tridentd/tridentd/internal/base/spill"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/watermark"
)

// The rows of windows are on disk, but the list of open windows is in memory. It keeps growing while the watermark does
// not reach them, as with future rows or an unsorted file.

// openWindowBytes is what an open window takes in that list, with the copies of the batches in flight.
const openWindowBytes = 256

// windowCounts counts the windows that a watermark has not reached.
type windowCounts struct {
	future int64 // those that can have only future rows
	others int64
}

// checkOpenWindows refuses a batch that adds open windows beyond the memory limit. The windows of future rows have their
// own half of it, so that the pipeline can go on once it rejects such rows. newStarts has the starts of the batch's new
// windows, by state.
func (p *Program) checkOpenWindows(res *Result, newStarts map[string][]string) error {
	limit := res.Job.Space.Ceiling() / 2
	most := limit / openWindowBytes
	var listed, newTotal int
	for _, st := range p.Windowed {
		windows := res.Carry.windows[st.Schema.Name]
		listed += windows.open.byStart.Len()
		newTotal += len(newStarts[st.Schema.Name])
	}
	if limit == 0 || newTotal == 0 || int64(listed) <= most {
		return nil
	}
	horizons := watermark.HorizonsAt(p.plan, nil, res.Job.Time)
	var all windowCounts
	var addsFuture, addsOthers *plan.State
	for _, st := range p.Windowed {
		if st.Clock != plan.ClockEvent {
			continue
		}
		open, newCounts := countWindows(st, res.Carry, newStarts[st.Schema.Name], horizons.Of(st))
		all.future += open.future
		all.others += open.others
		if newCounts.future > 0 {
			addsFuture = st
		}
		if newCounts.others > 0 {
			addsOthers = st
		}
	}
	switch {
	case addsFuture != nil && all.future > most:
		return tooManyWindows(addsFuture, "the list of windows that are far ahead of the clock", remedy.RejectFuture, limit)
	case addsOthers != nil && all.others > most:
		return tooManyWindows(addsOthers, "the list of open windows", remedy.FewerOpenWindows, limit)
	}
	return nil
}

// countWindows counts the windows of a state that stay open after a batch, and those of them that the batch has added.
func countWindows(st *plan.State, after Carry, newStarts []string, horizon watermark.Horizon) (open, newCounts windowCounts) {
	name := st.Schema.Name
	mark := after.Times.Least(st.TimeSources)
	windows := after.windows[name].open
	count := func(counts *windowCounts, key string) {
		if start := startOf(name, key); st.Schema.Window.ClosingTime(start) > mark {
			counts.add(horizon.IsFutureWindow(start, st.Schema.Window.End(start)))
		}
	}
	unvisited := int64(windows.byStart.Len())
	for key := range windows.all {
		count(&open, key)
		unvisited--
		if open.future > 0 { // the later windows are in the future too
			open.future += unvisited
			break
		}
	}
	for _, key := range newStarts {
		if windows.byStart.Has(key) {
			count(&newCounts, key)
		}
	}
	return open, newCounts
}

func (c *windowCounts) add(isFuture bool) {
	if isFuture {
		c.future++
	} else {
		c.others++
	}
}

func tooManyWindows(st *plan.State, what string, advice phrase.Phrase, limit int64) error {
	content := spill.Content{Op: "window", Of: phrase.State(st.Schema.Name), What: what, Remedy: advice}
	return content.Refusal(limit)
}
