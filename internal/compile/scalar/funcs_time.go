package scalar

import (
	"errors"
	"fmt"
	"math/bits"
	"slices"
	"time"

	"github.com/tridentd/tridentd/internal/base/timefmt"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/base/vec"
)

func init() {
	part := func(name string, f func(t time.Time) int) *Function {
		run := eachRow(func(m *machine, args []*vec.Column, r int32, out *vec.Column) error {
			t, err := m.timeIn(args, r, 1)
			out.Int[r] = int64(f(t))
			return err
		})
		return &Function{name: name, overloads: withZone(overload{params: params(tTime), result: tInt, run: run})}
	}
	register(
		part("year", time.Time.Year),
		part("month", func(t time.Time) int { return int(t.Month()) }),
		part("day", time.Time.Day),
		part("hour", time.Time.Hour),
		part("minute", time.Time.Minute),
		part("second", time.Time.Second),
		part("weekday", func(t time.Time) int { return (int(t.Weekday())+6)%7 + 1 }),
		&Function{name: "date", overloads: withZone(overload{params: params(tTime), result: tString, run: date})},
		&Function{name: "unix_ms", overloads: []overload{toEpoch(time.Millisecond)}},
		&Function{name: "truncate", overloads: withZone(overload{
			params: params(tTime, tString), result: tTime, constant: 1, prepare: prepareTruncate,
		})},
		&Function{name: "add", overloads: []overload{
			{params: params(tTime, tString), result: tTime, constant: 1, prepare: prepareAdd},
		}},
		&Function{name: "timestamp", overloads: append(
			withZone(overload{params: params(tString), result: tTime, run: parseTime(nil, 1)}),
			overload{params: params(tTime), result: tTime, run: fromEpoch(0)},
			overload{params: params(tInt), result: tTime, run: fromEpoch(0)},
		)},
	)
	for name, unit := range timefmt.Units { // order: each unit has names of its own
		registerExtra(extra("timestamp_"+name, overload{params: params(tAny), result: tTime, run: fromEpoch(unit)}))
		if unit != time.Millisecond {
			registerExtra(extra("unix_"+name, toEpoch(unit)))
		}
	}
	registerExtra(
		extra("parse_time", withZone(overload{
			params: params(tString, tString), result: tTime, constant: 1, prepare: prepareParseTime,
		})...),
		extra("format_time", withZone(overload{
			params: params(tTime, tString), result: tString, constant: 1, prepare: prepareFormatTime,
		})...).builds(times(4)),
		extra("to_zone", shiftZone(timefmt.Wall)),
		extra("from_zone", shiftZone(timefmt.AtWall)),
	)
}

// withZone returns o, and o with the name of a time zone as a further argument.
func withZone(o overload) []overload {
	zoned := o
	zoned.params = append(slices.Clip(o.params), tString)
	zoned.zoned = true
	return []overload{o, zoned}
}

// eachRow makes a loop of a function that computes one row.
func eachRow(f func(m *machine, args []*vec.Column, r int32, out *vec.Column) error) loop {
	return func(c *callKernel, m *machine, args []*vec.Column, sel []int32, out *vec.Column) {
		for _, r := range sel {
			if err := f(m, args, r, out); err != nil {
				c.fail(r, err)
			}
		}
	}
}

// zoneIn returns the zone that argument i names at a row, or UTC if there is no such argument.
func (m *machine) zoneIn(args []*vec.Column, r int32, i int) (*time.Location, error) {
	if i >= len(args) {
		return time.UTC, nil
	}
	if name := args[i].Str[r]; m.zone == nil || string(name) != string(m.zoneName) {
		zone, err := timefmt.LoadZone(vec.Text(name))
		if err != nil {
			return time.UTC, err
		}
		m.zone = zone
		m.zoneName = append(m.zoneName[:0], name...)
	}
	return m.zone, nil
}

// timeIn returns the first argument in the zone of argument i.
func (m *machine) timeIn(args []*vec.Column, r int32, i int) (time.Time, error) {
	zone, err := m.zoneIn(args, r, i)
	return args[0].Instant(int(r)).Time().In(zone), err
}

func setTime(out *vec.Column, r int32, t time.Time) error {
	at, err := value.InstantOf(t)
	if value.InMargin(at) { // a row that an earlier release has rejected must fail again when it is retracted
		err = value.ErrTimeRange
	}
	out.SetInstant(int(r), at)
	return err
}

// date formats a day once for a run of rows.
func date(c *callKernel, m *machine, args []*vec.Column, sel []int32, out *vec.Column) {
	const day = 24 * 60 * 60
	var text []byte
	var midnight int64 // the start of the day in text, in seconds of the wall clock
	for _, r := range sel {
		t, err := m.timeIn(args, r, 1)
		if err != nil {
			c.fail(r, err)
		}
		_, offset := t.Zone()
		if wall := t.Unix() + int64(offset); text == nil || wall < midnight || wall >= midnight+day {
			text = m.arena.Take(t.AppendFormat(m.arena.Tail(len(time.DateOnly)), time.DateOnly))
			midnight = wall - (wall%day+day)%day
		}
		out.Str[r] = text
	}
}

// parseTime reads the first argument with a layout, or in any common spelling if that is nil.
func parseTime(layout *timefmt.Layout, zoneArgument int) loop {
	return eachRow(func(m *machine, args []*vec.Column, r int32, out *vec.Column) (err error) {
		f := timefmt.Format{Layout: layout}
		if zoneArgument < len(args) {
			if f.Zone, err = m.zoneIn(args, r, zoneArgument); err != nil {
				return err
			}
		}
		t, err := f.Parse(args[0].Str[r])
		out.SetInstant(int(r), t)
		switch {
		case err == nil || layout != nil:
		case errors.Is(err, timefmt.ErrNeedsLayout):
			return fmt.Errorf("%w; use parse_time(s, layout)", err)
		case errors.Is(err, timefmt.ErrNeedsUnit):
			return withUnitAdvice(err)
		}
		return err
	})
}

// withUnitAdvice adds the names of the functions that take a unit to a timefmt.ErrNeedsUnit.
func withUnitAdvice(err error) error {
	return fmt.Errorf("%w; use timestamp_s, timestamp_ms, timestamp_us or timestamp_ns", err)
}

func prepareParseTime(v value.Value) (loop, error) {
	layout, err := timefmt.NewParseLayout(v.Str())
	return parseTime(layout, 2), err
}

func prepareFormatTime(v value.Value) (loop, error) {
	layout, err := timefmt.NewLayout(v.Str())
	return eachRow(func(m *machine, args []*vec.Column, r int32, out *vec.Column) error {
		t, err := m.timeIn(args, r, 2)
		m.text = layout.Append(m.text[:0], t)
		m.keepText(r, out)
		return err
	}), err
}

func fromEpoch(unit time.Duration) loop {
	f := &timefmt.Format{Unit: unit}
	return eachRow(func(_ *machine, args []*vec.Column, r int32, out *vec.Column) error {
		switch v := args[0].Value(int(r)); {
		case v.Kind() == value.Time:
			out.SetInstant(int(r), v.Instant())
			return nil
		case f.Reads(v):
			t, err := f.FromValue(v)
			out.SetInstant(int(r), t)
			if unit == 0 && errors.Is(err, timefmt.ErrNeedsUnit) {
				return withUnitAdvice(err)
			}
			return err
		default:
			return errors.New("expected a number, found " + articleOf(v))
		}
	})
}

// toEpoch counts the units since 1970, rounded down.
func toEpoch(unit time.Duration) overload {
	run := func(_ *machine, args []*vec.Column, r int32, out *vec.Column) error {
		at := args[0].Instant(int(r))
		if at.Era == 0 {
			out.Int[r] = floorDiv(at.Nanos, int64(unit))
			return nil
		}
		if unit == time.Nanosecond {
			return errOverflow
		}
		t := at.Time()
		out.Int[r] = t.Unix()*int64(time.Second/unit) + int64(t.Nanosecond())/int64(unit)
		return nil
	}
	return overload{params: params(tTime), result: tInt, run: eachRow(run)}
}

func shiftZone(shift func(time.Time, *time.Location) time.Time) overload {
	run := func(m *machine, args []*vec.Column, r int32, out *vec.Column) error {
		zone, err := m.zoneIn(args, r, 1)
		if err != nil {
			return err
		}
		return setTime(out, r, shift(args[0].Instant(int(r)).Time(), zone))
	}
	return overload{params: params(tTime, tString), zoned: true, result: tTime, run: eachRow(run)}
}

func prepareTruncate(v value.Value) (loop, error) {
	d, err := timefmt.ParseDuration(v.Str())
	if err != nil {
		return nil, err
	}
	if d <= 0 {
		return nil, fmt.Errorf("the duration %s is not positive", v.Str())
	}
	return eachRow(func(m *machine, args []*vec.Column, r int32, out *vec.Column) error {
		at := args[0].Instant(int(r))
		if len(args) == 2 {
			return setSum(out, r, at, -sinceMultiple(at, d, 0))
		}
		t, err := m.timeIn(args, r, 2)
		if err != nil {
			return err
		}
		_, offset := t.Zone()
		down := t.Add(-sinceMultiple(at, d, time.Duration(offset)*time.Second))
		if _, then := down.Zone(); then != offset { // the clocks have changed since
			down = timefmt.AtWall(down.Add(time.Duration(offset)*time.Second), t.Location())
		}
		return setTime(out, r, down)
	}), nil
}

// sinceMultiple returns how long ago a clock that is offset ahead of UTC last showed a multiple of d since 1970.
func sinceMultiple(t value.Instant, d, offset time.Duration) time.Duration {
	rest := uint64(floorMod(t.Nanos, int64(d)))
	if t.Era != 0 {
		rest = bits.Rem64(uint64(floorMod(int64(t.Era), int64(d))), rest, uint64(d))
	}
	if offset != 0 {
		rest = (rest + uint64(floorMod(int64(offset), int64(d)))) % uint64(d)
	}
	return time.Duration(rest)
}

func prepareAdd(v value.Value) (loop, error) {
	d, err := timefmt.ParseDuration(v.Str())
	return eachRow(func(_ *machine, args []*vec.Column, r int32, out *vec.Column) error {
		return setSum(out, r, args[0].Instant(int(r)), d)
	}), err
}

func setSum(out *vec.Column, r int32, t value.Instant, d time.Duration) error {
	if sum, ok := addInt(t.Nanos, int64(d)); ok && t.Era == 0 {
		out.SetInstant(int(r), value.Instant{Nanos: sum})
		return nil
	}
	return setTime(out, r, t.Time().Add(d))
}

func floorDiv(a, b int64) int64 {
	q := a / b
	if a%b != 0 && (a < 0) != (b < 0) {
		q--
	}
	return q
}

func floorMod(a, b int64) int64 {
	m := a % b
	if m < 0 {
		m += b
	}
	return m
}
