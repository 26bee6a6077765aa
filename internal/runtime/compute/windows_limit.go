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
// own half of it, so that the pipeline can go on once it rejects such rows.
func (p *Program) checkOpenWindows(res *Result, before Carry) error {
	limit := res.Job.Space.Ceiling() / 2
	most := limit / openWindowBytes
	var known int64
	for _, st := range p.Windowed {
		known += int64(len(res.Carry.windows[st.Schema.Name].closedAt))
	}
	if limit == 0 || known <= most {
		return nil
	}
	horizons := watermark.HorizonsAt(p.plan, nil, res.Job.Time)
	var all windowCounts
	var addsFuture, addsOthers *plan.State
	for _, st := range p.Windowed {
		if st.Clock != plan.ClockEvent {
			continue
		}
		open, added := countWindows(st, before, res.Carry, horizons.Of(st))
		all.future += open.future
		all.others += open.others
		if added.future > 0 {
			addsFuture = st
		}
		if added.others > 0 {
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
func countWindows(st *plan.State, before, after Carry, horizon watermark.Horizon) (open, added windowCounts) {
	name := st.Schema.Name
	mark := after.Times.Least(st.TimeSources)
	was := before.windows[name].closedAt
	for key, closed := range after.windows[name].closedAt { // order: counts
		if !isOpen(closed) {
			continue
		}
		start := startOf(name, key)
		if st.Schema.Window.ClosingTime(start) <= mark {
			continue
		}
		isFuture := horizon.IsFutureWindow(start, st.Schema.Window.End(start))
		open.add(isFuture)
		if _, isKnown := was[key]; !isKnown {
			added.add(isFuture)
		}
	}
	return open, added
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
