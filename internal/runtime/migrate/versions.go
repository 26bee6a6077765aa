package migrate

import (
	"slices"

	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/plan/plandiff"
)

// resendVersioned adds to r.Resends each upserting sink that is rebuilt and follows a step with a version. Otherwise
// its destination would keep the rows of an older version, and its new state could never delete them.
func (r *resolution) resendVersioned() {
	for _, s := range r.change.Plan.Sinks {
		is := r.stateOfSink(s.Name)
		if is == nil || slices.ContainsFunc(r.Resends, func(o plandiff.Resend) bool { return o.Name == s.Name }) {
			continue
		}
		was := r.change.Was.State(r.OldName(is.Schema.Name))
		if was == nil || len(was.Versions)+len(is.Versions) == 0 {
			continue
		}
		r.Resends = append(r.Resends, plandiff.Resend{
			QuerySink: plan.QuerySink{Name: s.Name, State: is.Schema.Name, Upserts: true, Columns: rowColumns(is)},
			Written:   r.deletableColumns(is),
		})
	}
}
