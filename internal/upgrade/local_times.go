package upgrade

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/change/plantext"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/txstate"
)

// movedColumn is a column whose times are converted with the pipeline's zone, where an earlier release used UTC.
type movedColumn struct {
	name string
	// isDoubtful is set if the conversion may be wrong. The sinks of earlier releases mark local times as UTC, and only the
	// user knows where the input comes from.
	isDoubtful bool
}

// movedLocalTimes finds the sources that have a movedColumn, and refuses the doubtful ones. Those count even if they feed
// no state, because their sinks would go on with shifted times.
func movedLocalTimes(ctx context.Context, s *Store) (found Finding, _ error) {
	var doubtful, options []string
	var unanswered error
	planned := s.planned().Sources
	for _, source := range s.Plan.Sources {
		was := partNamed(s.Definition.Sources, source.ID)
		if was == nil || !s.hasRead(source.ID) {
			continue
		}
		is := partNamed(planned, source.ID)
		columns := slices.Concat(s.movedFields(ctx, source, is), movedProperties(is))
		for _, c := range columns {
			if !c.isDoubtful && s.feedingSource(source.ID) == nil {
				continue
			}
			if c.isDoubtful {
				doubtful = append(doubtful, source.ID+"."+c.name)
				options = append(options, fmt.Sprintf(`"types.%s.zone"`, c.name))
				if err := s.samples[source.ID].unanswered; err != nil {
					unanswered = phrase.Errorf("%s has not answered, so the upgrade cannot examine its times: %w", phrase.Source(source.ID), err)
				}
			}
			found.Sources = append(found.Sources, source.ID)
			recordEventTimeInUTC(was, is, c.name)
		}
	}
	found.Sources = slices.Compact(found.Sources)
	stateZones := phrase.Of("to read the times as before, add the option %s; if they are really in UTC, add %s to convert them",
		strings.Join(options, " = 'none', ")+" = 'none'", strings.Join(options, " = 'UTC', ")+" = 'UTC'")
	switch {
	case unanswered != nil:
		found.Refusal = phrase.NewError(batch.Transient, batch.CodeUnavailable, "upgrade", unanswered,
			phrase.Of("make it available; or, %s", stateZones))
	case len(doubtful) > 0:
		found.Refusal = s.refusal(
			fmt.Errorf("this release converts times in UTC to the pipeline's timezone in %s, but the input may have local "+
				"times that are only marked as UTC, as the sinks of earlier releases write them", strings.Join(doubtful, ", ")),
			stateZones)
	}
	return found, ctx.Err()
}

// partNamed returns nil if no part has the name.
func partNamed(parts []plan.Part, name string) *plan.Part {
	if i := slices.IndexFunc(parts, func(p plan.Part) bool { return p.Name == name }); i >= 0 {
		return &parts[i]
	}
	return nil
}

// hasRead reports whether a committed or a recorded batch may have records of a source.
func (s *Store) hasRead(source string) bool {
	hasAdvanced := func(p txstate.SavedPosition) bool { return p.Source == source && p.Next > 0 }
	return slices.ContainsFunc(s.Head.Positions, hasAdvanced) || s.hasPendingInput(source)
}

// movedFields returns the moved columns that the sample of a source shows. is describes the source.
//
// A local event time counts as moved if there is no sample of it, because the watermark may not fit the next records. So
// does any local time of a source whose input is gone, because its next records could be shifted against the earlier ones.
func (s *Store) movedFields(ctx context.Context, source *plan.Source, is *plan.Part) (all []movedColumn) {
	sampled := map[string][]any{}
	sample := s.sampleOf(ctx, source)
	isGone := len(sample) == 0 && canSample(source)
	for _, record := range sample {
		for _, r := range readingsOf(record, &source.Fields) {
			sampled[r.Path] = append(sampled[r.Path], r.values...)
		}
	}
	for _, f := range source.Fields.Used {
		if f.Times == nil {
			continue
		}
		moved := slices.DeleteFunc(slices.Clone(sampled[f.Path]), func(v any) bool { return !isMovedTime(f, v) })
		isLocalEventTime := f.LocalZone != nil && is.Setting(plantext.EventZoneSetting(f.Path)) != ""
		needsSample := isLocalEventTime || isGone && f.LocalZone != nil && !f.IsDate
		isUnknown := needsSample && f.Times.Unit == 0 && len(sampled[f.Path]) == 0
		if len(moved) == 0 && !isUnknown {
			continue
		}
		hasOtherZone := slices.ContainsFunc(moved, func(v any) bool { return !isMarkedUTC(f, v) })
		all = append(all, movedColumn{name: f.Path, isDoubtful: f.Times.Zone == nil && !hasOtherZone})
	}
	return all
}

// isMovedTime reports whether a sampled value is now read as another time.
func isMovedTime(f plan.UsedField, v any) bool {
	if inSchema, ok := v.(plan.SchemaField); ok {
		return inSchema.IsInstant && f.LocalZone != nil || inSchema.IsLocalTime && f.Times.Zone != nil && !f.IsDate
	}
	text, _ := v.(string)
	was, errBefore := f.Times.Parse([]byte(text))
	is, errNow := f.Times.ForLocalTimes(f.LocalZone).Parse([]byte(text))
	return !f.IsDate && errBefore == nil && errNow == nil && was != is
}

// isMarkedUTC reports whether a moved time has no offset from UTC.
func isMarkedUTC(f plan.UsedField, v any) bool {
	if inSchema, ok := v.(plan.SchemaField); ok {
		return inSchema.IsInstant
	}
	text, _ := v.(string)
	inUTC, errInUTC := f.Times.Parse([]byte(text))
	written, errWritten := f.Times.ForDates().Parse([]byte(text))
	return errInUTC == nil && errWritten == nil && inUTC == written
}

// movedProperties returns the columns that a source converts from the timestamps, keys and headers of its records. Those
// are not sampled, so they are doubtful unless the user has stated their zone.
func movedProperties(is *plan.Part) (all []movedColumn) {
	for _, s := range is.Settings {
		column, isZone := plantext.ParseZoneSetting(s.Name)
		isStated := is.Setting(plantext.PropertyZoneSetting(column))
		if isZone && isStated != "" {
			all = append(all, movedColumn{name: column, isDoubtful: isStated != "true"})
		}
	}
	return all
}

// recordEventTimeInUTC adds to a stored source that it has used UTC for a column, if its event time depends on that. The
// difference from the planned source makes the migration compute the watermark again.
func recordEventTimeInUTC(was, is *plan.Part, column string) {
	name := plantext.EventZoneSetting(column)
	if is.Setting(name) == "" || was.Setting(name) != "" {
		return
	}
	was.Settings = append(slices.Clip(was.Settings), plan.Setting{Name: name, Value: time.UTC.String(), Optional: true})
}
