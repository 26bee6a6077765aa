package staleness

import "slices"

// Drift describes the views and functions that have changed in a database, and not in the pipeline. It is immutable.
type Drift struct {
	Causes []string
	// ByView has each cause under all the views and sinks that it affects.
	ByView map[string][]string
}

// WarnOfDrift passes the causes that affect some views to r.Warn.
func (r *Reader) WarnOfDrift(views ...string) {
	if r.Warn == nil {
		return
	}
	var causes []string
	for _, view := range views {
		causes = append(causes, r.Report.Drift.ByView[view]...)
	}
	slices.Sort(causes)
	for _, cause := range slices.Compact(causes) {
		r.Warn(cause)
	}
}
