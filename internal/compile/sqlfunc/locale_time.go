package sqlfunc

import (
	"slices"
	"strings"
	"time"

	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/format/pgtext"
)

// This file has what a time zone other than UTC changes: the casts of timestamptz, and its calendar. The kernels take the
// name of the zone as their first argument.

// zoneKernel is a kernel that gets the zone which its first argument names, and the other arguments.
//
//go:noinline
func zoneKernel[R any](f func(zone *time.Location, args list) (R, error)) kernel {
	return compiled(pgtext.LoadSessionZone, func(load func(string) (*time.Location, error)) kernel {
		return fnN(func(args list) (result R, _ error) {
			zone, err := load(args[0].Str())
			if err != nil {
				return result, err
			}
			return f(zone, args[1:])
		})
	})
}

var (
	// localCast converts between timestamptz and text, or between arrays. Its parameter is the new type.
	localCast = helper("local_cast(text,any) any!", generically(func(to Type) kernel {
		return zoneKernel(func(zone *time.Location, args list) (value.Value, error) {
			return valueOrElements(args[0], func(v value.Value) (value.Value, error) { return castIn(zone, v, to.Elem()) })
		})
	}))
	localJSON = helper("local_json(text,any) any!", zoneKernel(func(zone *time.Location, args list) (value.Value, error) {
		return valueOrElements(args[0], func(v value.Value) (value.Value, error) {
			return value.StringOf(string(pgtext.AppendJSONTimestamptz(nil, stampOf(v.Instant()), zone))), nil
		})
	}))
	localAdd = helper("local_add(text,timestamptz,interval) timestamptz!", zoneKernel(func(zone *time.Location, args list) (stamp, error) {
		return addIntervalIn(zone, stampOf(args[0].Instant()), decodeInterval(args[1].Str()))
	}))
	localAge = helper("local_age(text,timestamptz,timestamptz) interval!", zoneKernel(func(zone *time.Location, args list) (interval, error) {
		a, b := stampOf(args[0].Instant()), stampOf(args[1].Instant())
		if a < b {
			return calendarDifference(pgtext.WallAt(b, zone), pgtext.WallAt(a, zone)).Neg()
		}
		return calendarDifference(pgtext.WallAt(a, zone), pgtext.WallAt(b, zone)), nil
	}))
	localTrunc = helper("local_trunc(text,text,timestamptz) timestamptz!", compiled(truncationIn,
		func(compile func(string) (func(*time.Location, stamp) stamp, error)) kernel {
			return zoneKernel(func(zone *time.Location, args list) (stamp, error) {
				truncate, err := compile(args[0].Str())
				if err != nil {
					return 0, err
				}
				return truncate(zone, stampOf(args[1].Instant())), nil
			})
		}))
	localSeries = helper("local_series(text,timestamptz,timestamptz,interval) timestamptz[]!",
		zoneKernel(func(zone *time.Location, args list) (list, error) {
			add := func(s stamp, step interval) (stamp, error) { return addIntervalIn(zone, s, step) }
			return seriesBy(add, stampOf(args[0].Instant()), stampOf(args[1].Instant()), decodeInterval(args[2].Str()))
		}))
)

func init() {
	localized["+(timestamptz,interval)"] = shiftIn("+")
	localized["-(timestamptz,interval)"] = shiftIn("-")
	localized["age(timestamptz,timestamptz)"] = withZone(localAge)
	localized["extract(text,timestamptz)"] = atWall("extract", 1)
	localized["date_part(text,timestamptz)"] = atWall("date_part", 1)
	localized["to_char(timestamptz,text)"] = atWall("to_char", 0)
	localized["generate_series(timestamptz,timestamptz,interval)"] = withZone(localSeries)
	localized["date_trunc(text,timestamptz)"] = inZone(func(zone Value, args []Value) (Value, error) {
		return truncateIn(zone, args[0], args[1])
	})
	localized["make_timestamptz(int4,int4,int4,int4,int4,float8)"] = inZone(func(zone Value, args []Value) (Value, error) {
		return Call("make_timestamptz", append(args, zone)...)
	})

	localSeries.size = unbounded
	rewrite("date_trunc(text,timestamptz,text) timestamptz", func(args []Value) (Value, error) {
		return truncateIn(args[2], args[0], args[1])
	})
	rewrite("make_timestamptz(int4,int4,int4,int4,int4,float8,text) timestamptz", func(args []Value) (Value, error) {
		return Call("timezone", args[6], op("make_timestamp", args[:6]...))
	})
}

// inZone is the localFunc of a function that only the time zone affects.
func inZone(bind func(zone Value, args []Value) (Value, error)) localFunc {
	return func(l Locale, args []Value) (Value, error) {
		if l.Zone == "" {
			return Value{}, nil
		}
		return bind(literal(l.Zone), args)
	}
}

// withZone is the localFunc that passes the zone and the arguments to a helper.
func withZone(f *function) localFunc {
	return inZone(func(zone Value, args []Value) (Value, error) {
		return f.apply(slices.Concat([]Value{zone}, args), Type{})
	})
}

// atWall is the localFunc of a function that reads only the local date and time of its argument i.
func atWall(name string, i int) localFunc {
	return inZone(func(zone Value, args []Value) (Value, error) {
		if unit, ok := args[0].known(); i > 0 && ok && pgtext.Unit(unit.Str()) == "epoch" {
			return Value{}, nil
		}
		args = slices.Clone(args)
		args[i] = op("timezone", zone, args[i])
		return Call(name, args...)
	})
}

// Cast converts a value. A numeric keeps its scale unless the new type has a Precision.
func (l Locale) Cast(v Value, to Type, how Coercion) (Value, error) {
	v.infer(to)
	from := v.Type
	crosses := (from.Kind == Timestamptz.Kind) != (to.Kind == Timestamptz.Kind)
	if l.Zone == "" || !crosses || needs(from, to) > how {
		return Cast(v, to, how)
	}
	local, err := convertIn(literal(l.Zone), v, to)
	if err == nil && from == Unknown { // PostgreSQL reads a literal at once, wherever it stands
		err = Failure(local.X)
	}
	if err != nil {
		return Value{}, err
	}
	return Cast(local, to, max(how, Assignment))
}

// convertIn does the part of a cast from or to timestamptz that depends on the zone. It goes through text for a type
// that is no time, and otherwise through timestamp.
func convertIn(zone, v Value, to Type) (Value, error) {
	other := to
	if to.Kind == Timestamptz.Kind {
		other = v.Type
	}
	via := Type{Kind: Timestamp.Kind, Array: to.Array || v.Type.Array}
	if other == Unknown || other.Elem().Category() == Text.Category() {
		via.Kind = Text.Kind
	}
	if to.Kind == Timestamptz.Kind {
		var err error
		if v, err = Cast(v, via, Explicit); err != nil {
			return Value{}, err
		}
		via.Kind = Timestamptz.Kind
	}
	if v.Type.IsTime() && via.IsTime() {
		return Call("timezone", zone, v)
	}
	return Value{X: localCast.typed(via.Encode(), via, zone.X, v.X), Type: via}, nil
}

// valueOrElements applies f to a value, or to each element of an array.
func valueOrElements(v value.Value, f func(value.Value) (value.Value, error)) (value.Value, error) {
	if v.Kind() == value.List {
		return eachElement(v, f)
	}
	return f(v)
}

// castIn converts a timestamptz to a timestamp or a text, or one of those to a timestamptz.
func castIn(zone *time.Location, v value.Value, to Type) (value.Value, error) {
	switch {
	case v.Kind() == value.String:
		written, err := pgtext.ParseTimestamp(v.Str())
		if err != nil {
			return value.Value{}, err
		}
		return stampValue(written.InstantIn(zone))
	case to == Text:
		return value.StringOf(string(pgtext.AppendTimestamptz(nil, stampOf(v.Instant()), zone))), nil
	case to == Timestamp:
		return stampValue(pgtext.WallAt(stampOf(v.Instant()), zone))
	}
	return stampValue(pgtext.AtWall(stampOf(v.Instant()), zone))
}

// writeAsText are the functions that write arguments of any type as text. Those of JSON write them in their own way.
var writeAsText = []string{"concat", "concat_ws", "format", "array_to_string"}

// WritesAsText reports whether a function or an operator writes its arguments as a cast to text does.
func WritesAsText(name string, result Type) bool {
	return slices.Contains(writeAsText, name) || name == "||" && result.IsString()
}

// spelled replaces each timestamptz that a function would write by its text in the zone.
func (l Locale) spelled(name string, args []Value) []Value {
	asJSON := strings.Contains(name, "json")
	if l.Zone == "" || !asJSON && !slices.Contains(writeAsText, name) {
		return args
	}
	args = slices.Clone(args)
	for i, a := range args {
		text := Type{Kind: Text.Kind, Array: a.Type.Array}
		switch {
		case a.Type.Kind != Timestamptz.Kind:
		case asJSON:
			args[i] = Value{X: localJSON.typed("", text, literal(l.Zone).X, a.X), Type: text}
		default:
			args[i] = must(l.Cast(a, text, Explicit))
		}
	}
	return args
}

// HasCalendarPart reports whether an interval may have months or days, whose length depends on the time zone.
func HasCalendarPart(v Value) bool {
	constant, ok := v.known()
	if !ok {
		return true
	}
	length := decodeInterval(constant.Str())
	return length.Months != 0 || length.Days != 0
}

// shiftIn is the localFunc of timestamptz plus or minus an interval.
func shiftIn(operator string) localFunc {
	return inZone(func(zone Value, args []Value) (Value, error) {
		by := args[1]
		if !HasCalendarPart(by) {
			return Value{}, nil
		}
		if operator == "-" {
			by = op("-", by)
		}
		return localAdd.apply([]Value{zone, args[0], by}, Type{})
	})
}

// addIntervalIn adds the months and then the days to the local time, and the rest to the time itself.
func addIntervalIn(zone *time.Location, s stamp, v interval) (stamp, error) {
	for _, part := range []interval{{Months: v.Months}, {Days: v.Days}} {
		if part == (interval{}) {
			continue
		}
		wall, err := addInterval(pgtext.WallAt(s, zone), part)
		if err != nil {
			return 0, err
		}
		s = pgtext.AtWall(wall, zone)
	}
	return addInterval(s, interval{Micros: v.Micros})
}

func truncateIn(zone, unit, x Value) (Value, error) {
	args := []Value{zone, unit, x}
	if err := checks(0, pgtext.LoadSessionZone)(args); err != nil {
		return Value{}, err
	}
	if err := checks(1, truncation)(args); err != nil {
		return Value{}, err
	}
	return localTrunc.apply(args, Type{})
}

// truncationIn is truncation of the local time. A unit that is shorter than a day keeps the offset from UTC, so the hour
// that the clocks repeat is two hours.
func truncationIn(word string) (func(*time.Location, stamp) stamp, error) {
	truncate, err := truncation(word)
	length, fixed := fixedUnits[pgtext.Unit(word)]
	return func(zone *time.Location, s stamp) stamp {
		wall := pgtext.WallAt(s, zone)
		if fixed && length < pgtext.Day {
			return s - (wall - truncate(wall))
		}
		return pgtext.AtWall(truncate(wall), zone)
	}, err
}

// HasOffsetsOf reports whether two zones have the same offsets from 1970 to 2100, as two names of one zone do.
func (l Locale) HasOffsetsOf(other Locale) bool {
	a, b := l.Location(), other.Location()
	return agreesAtTransitions(a, b) && agreesAtTransitions(b, a)
}

// agreesAtTransitions reports whether b has the offset of a whenever that begins.
func agreesAtTransitions(a, b *time.Location) bool {
	for t := time.Unix(0, 0).In(a); t.Year() < 2100; {
		_, own := t.Zone()
		if _, other := t.In(b).Zone(); own != other {
			return false
		}
		_, end := t.ZoneBounds()
		if !end.After(t) {
			break
		}
		t = end
	}
	return true
}
