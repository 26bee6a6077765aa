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
	{
		name: "field-words", version: txstate.Semantics11, examine: inSample(hasSameWords),
		cause: "read null for a field whose name has the same words in camel case",
	},
	{
		name: "local-times", version: txstate.Semantics11, examine: movedLocalTimes,
		cause: "used UTC to convert between times with and without a zone",
	},
	{
		name: "generated-columns", version: txstate.Semantics11, examine: readGeneratedColumns,
		cause: "read generated columns from the input, as the option compute_generated = false still does",
	},
}

// reading is a field that a pipeline uses, in one record.
type reading struct {
	plan.UsedField
	values  []any  // the value, or the elements of an array
	inData  string // its path as the record spells it
	inEvent bool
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
		v, inData := find(record, f.Path, paths)
		if v == nil {
			continue
		}
		if described, ok := v.(plan.SchemaField); ok {
			inData = described.Path
		}
		values, isArray := v.([]any)
		if !isArray {
			values = []any{v}
		}
		all = append(all, reading{UsedField: f, values: values, inData: inData, inEvent: fields.InEvents})
	}
	return all
}

// find returns the value that is read for a path today, or nil, and the path as the object spells it. wanted has the paths
// that are read from the same object.
func find(o object, path string, wanted []string) (_ any, inData string) {
	if v, isExact := o[path]; isExact {
		return v, path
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
		return o[name], name
	}
	nested, _ := o[name].(object)
	v, inData := find(nested, rest, inner)
	return v, name + "." + inData
}

func hasOtherCase(r reading) bool { return r.inData != r.Path && names.SameButCase(r.inData, r.Path) }

func hasSameWords(r reading) bool { return !names.SameButCase(r.inData, r.Path) }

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
