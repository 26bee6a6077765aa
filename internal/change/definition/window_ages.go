package definition

import (
	"slices"
	"time"

	"github.com/tridentd/tridentd/internal/change/plandiff"
	"github.com/tridentd/tridentd/internal/plan"
)

// A batch does not record that it has dropped a window. But no window is dropped until its state is as old as its
// retention, so the definition has the age of each state that is known to have all: see plan.History.WindowsSince.

// windowsSince returns plan.History.WindowsSince after the change. now counts only if the ledger is empty.
func (c *Change) windowsSince(is *plan.Definition, r *plandiff.Resolution, now time.Time) map[string]time.Time {
	first := now
	if c.HasCommitted {
		first = c.history.first // no replay has an earlier timestamp
	}
	holds := Holds(c.Stored)
	all := map[string]time.Time{}
	for name := range c.Was.WindowsSince { // order: a map is made
		isRetired := is.State(name) == nil && holds(name) && r.OldName(name) == name
		if since, isWhole := c.wholeSince(name); isRetired && isWhole {
			all[name] = since
		}
	}
	for _, s := range is.States {
		if s.Schema.Window == nil {
			continue
		}
		name := s.Schema.Name
		old := r.OldName(name)
		since, isWhole := c.wholeSince(old)
		switch {
		case slices.Contains(r.Filled, name):
			since = first
		case isWhole:
		case !holds(old):
			since = first
		default:
			continue
		}
		if !since.IsZero() {
			all[name] = since
		}
	}
	return all
}

// wholeSince returns the element of WindowsSince for a stored state. ok is false if the state may have dropped a window.
func (c *Change) wholeSince(name string) (since time.Time, ok bool) {
	since, known := c.Was.WindowsSince[name]
	if !known {
		return time.Time{}, false
	}
	if c.HasCommitted && c.history.first.Before(since) { // the clock was set back before the first batch
		since = c.history.first
	}
	was := c.Was.State(name)
	if was == nil || was.Schema.Window == nil { // a state drops no window while it is not in the pipeline
		return since, true
	}
	return since, c.history.isWithin(since, was.Schema.Window.Retention)
}

// MayLackWindows reports whether a stored state with tumbling or sliding windows may have dropped some.
func (c *Change) MayLackWindows(name string) bool {
	_, isWhole := c.wholeSince(name)
	return !isWhole
}

// wholeWindows returns fillplan.Facts.WholeWindows.
func (c *Change) wholeWindows(is *plan.Definition, r *plandiff.Resolution) (names []string) {
	all := c.windowsSince(is, r, time.Time{})
	for _, s := range is.States {
		since, known := all[s.Schema.Name]
		if w := s.Schema.Window; w != nil && (!c.HasCommitted || known && c.history.isWithin(since, w.Retention)) {
			names = append(names, s.Schema.Name)
		}
	}
	return names
}

// isWithin reports whether no batch is as much as a retention later than a time.
func (h *history) isWithin(since time.Time, retention int64) bool {
	return h.last.Sub(since) < time.Duration(retention).Truncate(time.Millisecond) // batches count it in milliseconds
}
