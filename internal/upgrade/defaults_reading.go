package upgrade

import (
	"context"
	"encoding/json"
	"errors"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/tridentd/tridentd/internal/base/names"
	"github.com/tridentd/tridentd/internal/base/timefmt"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/txstate"
)

// readingSteps concern fields that are read differently. Stored rows cannot show that: a column may rightly be null in
// all rows, or hold birthdays in 1970. A needless finding could refuse the start, so these steps look at the input.
var readingSteps = []step{
	{
		name: "field-case", version: txstate.Semantics10, examine: inSample(hasOtherCase),
		cause: "read null for a field whose name differs only in case",
	},
	{
		name: "date-offsets", version: txstate.Semantics10, examine: inSample(hasShiftedDate),
		cause: "converted dates with an offset or a zone to UTC, which changed their day",
	},
	{
		name: "time-units", version: txstate.Semantics10, examine: inSample(hasUnlikelyMillis),
		cause: "took integers for milliseconds that are probably seconds or dates",
	},
}

// reading is a field that a pipeline uses, in one record.
type reading struct {
	plan.UsedField
	values      []any // the value, or the elements of an array
	inOtherCase bool
	inEvent     bool
}

// inSample returns a step that finds the sources whose sample has a field which differs.
func inSample(differs func(reading) bool) func(context.Context, *Store) (Finding, error) {
	return func(ctx context.Context, s *Store) (found Finding, _ error) {
		for _, source := range s.Plan.Sources {
			if s.feedingSource(source.ID) == nil {
				continue
			}
			hasDifference := func(record object) bool { return slices.ContainsFunc(readingsOf(record, &source.Fields), differs) }
			if slices.ContainsFunc(s.sampleOf(ctx, source), hasDifference) {
				found.Sources = append(found.Sources, source.ID)
			}
		}
		return found, ctx.Err()
	}
}

func readingsOf(record object, fields *plan.Fields) (all []reading) {
	var paths []string
	for _, f := range fields.Used {
		paths = append(paths, f.Path)
	}
	for _, f := range fields.Used {
		v, inOtherCase := find(record, f.Path, paths)
		if v == nil {
			continue
		}
		values, isArray := v.([]any)
		if !isArray {
			values = []any{v}
		}
		all = append(all, reading{UsedField: f, values: values, inOtherCase: inOtherCase, inEvent: fields.InEvents})
	}
	return all
}

// find returns the value that is read for a path today, or nil. wanted has the paths that are read from the same object.
func find(o object, path string, wanted []string) (_ any, inOtherCase bool) {
	if v, isExact := o[path]; isExact {
		return v, false
	}
	first, rest, isNested := strings.Cut(path, ".")
	var own, inner []string
	for _, w := range wanted {
		head, tail, _ := strings.Cut(w, ".")
		own = append(own, head)
		if head == first {
			inner = append(inner, tail)
		}
	}
	name, _ := names.Match(first, slices.Sorted(maps.Keys(o)), own) // several matches give no value
	if !isNested {
		return o[name], name != first
	}
	nested, _ := o[name].(object)
	v, inOtherCase := find(nested, rest, inner)
	return v, inOtherCase || name != first
}

func hasOtherCase(r reading) bool { return r.inOtherCase }

func hasShiftedDate(r reading) bool {
	return r.IsDate && slices.ContainsFunc(r.values, func(v any) bool {
		text, _ := v.(string)
		was, errBefore := r.Times.Parse([]byte(text))
		is, errNow := r.Times.ForDates().Parse([]byte(text))
		if errBefore != nil || errNow != nil {
			return false
		}
		return was.Time().UTC().Format(time.DateOnly) != is.Time().UTC().Format(time.DateOnly)
	})
}

func hasUnlikelyMillis(r reading) bool {
	if r.Times == nil || r.Times.Unit != 0 || r.Times.Layout != nil || r.inEvent { // change events have their own units
		return false
	}
	return slices.ContainsFunc(r.values, func(v any) bool {
		number, _ := v.(json.Number)
		n, err := number.Int64()
		if err != nil {
			return false
		}
		if r.IsDate && n%timefmt.Day.Milliseconds() != 0 {
			return true
		}
		_, err = r.Times.FromInt(n)
		// A number beyond the year 9999 has always been refused.
		_, outOfRange := (&timefmt.Format{Unit: time.Millisecond}).FromInt(n)
		return errors.Is(err, timefmt.ErrNeedsUnit) && outOfRange == nil
	})
}
