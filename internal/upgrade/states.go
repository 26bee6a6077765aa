package upgrade

import (
	"context"
	"slices"

	"github.com/tridentd/tridentd/internal/op/aggregate"
	"github.com/tridentd/tridentd/internal/op/ttl"
	"github.com/tridentd/tridentd/internal/op/updating"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/state"
	"github.com/tridentd/tridentd/txstate"
)

// stateSteps concern what operators have computed and stored.
var stateSteps = []step{
	{
		name: "retracting-functions", version: txstate.Semantics10, examine: changedForm(coversRetractedRows),
		cause: "let aggregate functions such as first and collect cover rows that had been retracted",
	},
	{
		name: "retracting-operators", version: txstate.Semantics10, examine: changedForm(tookUpdatesAsRows),
		cause: "took each update of an updating stream as a new row",
	},
	{
		name: "event-ttl", version: txstate.Semantics10, examine: changedForm(expiredOnlyByWatermark),
		cause: "let keys with a TTL in event time expire only by the watermark, so that results depended on batch boundaries",
	},
	{
		name: "split-states", version: txstate.Semantics10, examine: splitStates,
		cause: "continued states without their earlier rows, after a change of the pipeline in a cluster",
	},
	slidingFrames.step(),
	largeJoinKeys.step(),
	tombstoneOrder.step(),
	{
		name: "servers", version: txstate.Semantics10, examine: mixedServers,
		cause: "took the change events of several database servers for one log",
	},
	{
		name: "combined-values", version: txstate.Semantics10, examine: rejectedBy(failedCombine),
		cause: "may have lost or kept other values when the function of an agg.Combine failed",
	},
	{
		name: "late-lookups", version: txstate.Semantics10, examine: rejectedBy(lateLookup),
		cause: "trimmed the history of a table before its readers had caught up, and may have rejected their rows as late",
	},
	{
		name: "lone-unmarshalers", version: txstate.Semantics10, examine: loneUnmarshalers,
		cause: "read Go values through an unmarshaler that has no marshaler",
	},
	{
		name: jsonMethods.name, version: txstate.Semantics10, examine: misreadGoValues,
		cause: "may have read Go values through an unmarshaler that does not match how they were written",
	},
}

// changedForm returns the detection of a correction that has changed the schemas of an operator. isOld compares those of
// one state. A state whose steps the user has edited is left to the decisions about that edit.
func changedForm(isOld func(was, is *plan.Definition, name string) bool) func(context.Context, *Store) (Finding, error) {
	samePath := func(a, b plan.Path) bool { return a.Source == b.Source && slices.Equal(a.Steps, b.Steps) }
	return func(_ context.Context, s *Store) (found Finding, _ error) {
		if s.Plan.InSQL { // SQL is younger than these corrections
			return found, nil
		}
		is := s.planned()
		for _, now := range is.States {
			name := now.Schema.Name
			was := s.Definition.State(name)
			if was == nil || is.Roles.IsCompanion(name) || !slices.EqualFunc(was.Paths, now.Paths, samePath) {
				continue
			}
			if isOld(s.Definition, is, name) {
				found.States = append(found.States, name)
			}
		}
		return found, nil
	}
}

// coversRetractedRows reports whether an aggregate has an accumulator that cannot retract, in place of one that keeps
// all values.
func coversRetractedRows(was, is *plan.Definition, name string) bool {
	stored := was.Companion(name, plan.RoleGroups)
	planned := is.Companion(name, plan.RoleGroups)
	if stored == nil || planned == nil {
		return false
	}
	for _, column := range planned.Schema.Values {
		calls, err := aggregate.CallsOf([]state.Column{column})
		if err != nil || !calls[0].KeepsAll { // not every column is an accumulator
			continue
		}
		calls[0].KeepsAll = false
		if slices.Contains(stored.Schema.Values, aggregate.AccumulatorColumn(calls[0])) {
			return true
		}
	}
	return false
}

// tookUpdatesAsRows reports whether an operator now takes retractions. For an aggregate without windows, see
// countedUpdates.
func tookUpdatesAsRows(was, is *plan.Definition, name string) bool {
	retracts := func(d *plan.Definition) bool {
		return d.Companion(name, plan.RoleGroups) != nil || slices.Contains(d.State(name).Schema.Values, updating.Column)
	}
	return retracts(is) && !retracts(was) && !isPlainAggregate(was, name)
}

// isPlainAggregate reports whether a state is an aggregate without windows.
func isPlainAggregate(d *plan.Definition, name string) bool {
	s := d.State(name).Schema
	return s.Kind == "aggregate" && s.Window == nil && d.Companion(name, plan.RoleOpen) == nil
}

func expiredOnlyByWatermark(was, is *plan.Definition, name string) bool {
	for _, own := range []string{name, plan.RoleTTL.Of(name), plan.RoleGroups.Of(name)} {
		stored := was.State(own)
		planned := is.State(own)
		if stored != nil && planned != nil && slices.Contains(planned.Schema.Values, ttl.ByRows) {
			return !slices.Contains(stored.Schema.Values, ttl.ByRows)
		}
	}
	return false
}

func splitStates(ctx context.Context, s *Store) (Finding, error) {
	states, err := SplitStates(ctx, s.DB, s.Definition)
	return Finding{States: states}, err
}

// SplitStates returns the states that a cluster has run without placing them. The slots began them empty, while their
// earlier rows stayed in the master's store. Releases up to d8447103 did that to the operators that only a stored plan
// has.
func SplitStates(ctx context.Context, db Reader, was *plan.Definition) (split []string, _ error) {
	snap, err := db.Snapshot()
	if err != nil {
		return nil, err
	}
	defer snap.Close() //nolint:errcheck // it only reads
	for _, stored := range was.States {
		name := stored.Schema.Name
		isSplit := slices.Contains(was.Split, name)
		if !isSplit && snap.Placement().Seeded && !pebblestate.InSlots(snap, name) {
			last, err := snap.LastKey(ctx, name)
			if err != nil {
				return nil, err
			}
			isSplit = last != nil
		}
		if isSplit {
			split = append(split, name)
		}
	}
	return split, nil
}
