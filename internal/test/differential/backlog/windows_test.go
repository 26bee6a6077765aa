package backlog

import (
	"fmt"
	"slices"
	"time"

	"github.com/tridentd/tridentd/agg"
	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/window"
)

func sumOf(rows []row) (sum int64) {
	for _, r := range rows {
		sum += r.V
	}
	return sum
}

// overRange mixes each value with the sum of its key's last seconds.
func (c *chain) overRange(s stream) stream {
	span := seconds(pick[int64](c.r, 1, 5))
	sum := func(rows []row, i int) int64 {
		return sumOf(slices.DeleteFunc(slices.Clone(rows), func(other row) bool {
			age := rows[i].at.Sub(other.at)
			return age < 0 || age > span
		}))
	}
	settings := fmt.Sprintf("per: [k], range: %s, set: {x: sum(v)}", span)
	return c.over(s, settings, keyOf, engine.Frame{Range: span}, engine.Sum("x", valueOf), sum)
}

// overRows mixes each value with those before it. Their order of arrival breaks ties, so a key has one partition.
func (c *chain) overRows(s stream) stream {
	const per = "per: [lane, k], "
	sum := engine.Sum("x", valueOf)
	switch c.oneOf("over", "rows", "unbounded", "lag") {
	case "rows":
		lastTwo := func(rows []row, i int) int64 { return sumOf(rows[max(i-1, 0) : i+1]) }
		return c.over(s, per+"rows: 2, set: {x: sum(v)}", laneKey, engine.Frame{Rows: 2}, sum, lastTwo)
	case "unbounded":
		all := func(rows []row, i int) int64 { return sumOf(rows[:i+1]) }
		return c.over(s, per+"set: {x: sum(v)}", laneKey, engine.Frame{}, sum, all)
	}
	previous := func(rows []row, i int) int64 { return sumOf(rows[max(i-1, 0):i]) }
	return c.over(s, per+"set: {x: lag(v)}", laneKey, engine.Frame{}, engine.Lag("x", 1, valueOf), previous)
}

// over adds an OVER window. model computes the measure for the i-th of a key's rows, which are in order of time.
func (c *chain) over(
	s stream, settings string, key func(event) int64, frame engine.Frame, measure engine.Measure[event],
	model func(rows []row, i int) int64,
) stream {
	out := stream{order: timeOrder, inexact: s.inexact, retimed: s.retimed}
	out.tiesRace = s.order != timeOrder || s.tiesRace
	if s.order == mergedOrder {
		out.order = mergedOrder
		out.unordered = true
	}
	out.name = c.declare(s.name, "over: {"+settings+"}", fmt.Sprintf(`set: {v: "(v * 31 + (x ?? 0)) %% %d"}`, modulus), keep)
	framed := engine.Over[*int64](engine.GroupBy(s.events, key), out.name, frame, measure)
	out.events = engine.Map(framed, func(f engine.Framed[event, *int64]) event {
		if f.Value == nil {
			return withValue(f.Row, 0)
		}
		return withValue(f.Row, *f.Value)
	})
	for _, rows := range groups(sorted(s.rows, byTime), key) {
		for i, r := range rows {
			r.event = withValue(r.event, model(rows, i))
			out.rows = append(out.rows, r)
		}
	}
	return out
}

// window emits the sum of each key's windows or sessions.
func (c *chain) window(s stream) stream {
	shape, settings, split := c.windowShape()
	retention := engine.DefaultRetention
	if c.sometimes(3, "short retention") {
		retention = time.Second
	}
	options := []engine.WindowOption{engine.Retention(retention)}
	if (shape.Kind() == window.OfSession || shape.Slide() != 0 && shape.ZoneName() == "") && c.sometimes(2, "hidden open windows") {
		settings += ", hide_open: true"
		options = append(options, engine.HideOpenWindows())
	}
	out := stream{order: timeOrder, inexact: s.inexact, retimed: true}
	name := c.declare(s.name, fmt.Sprintf("window: {%s, retention: %s}", settings, retention),
		"group_by: [k]", "aggregate: {x: sum(v)}")
	out.name = c.declare(name, fmt.Sprintf("set: {lane: '0', v: x %% %d, at: window_end}", modulus), rekeyStep, keep)
	byWindow := engine.GroupByWindow(s.events, shape, keyOf, "k", options...)
	sums := engine.Aggregate(byWindow, name, agg.SumOf("v", valueOf))
	out.events = engine.Map(engine.Closed[int64](sums), func(w engine.Result[int64, int64]) event {
		return rekeyed(event{V: w.Value % modulus})
	})
	for _, rows := range groups(sorted(s.rows, byTime), keyOf) {
		for _, w := range split(rows) {
			out.rows = append(out.rows, row{event: rekeyed(event{V: sumOf(w.rows) % modulus}), at: w.end.Add(-1)})
		}
	}
	return out
}

// span is a window in the model.
type span struct {
	end  time.Time
	rows []row
}

// windowShape returns windows in Go, in YAML, and as a function that divides a key's rows, which are in order of time.
func (c *chain) windowShape() (shape window.Windows, settings string, split func([]row) []span) {
	const length = 4 * time.Second
	slide := length
	switch c.oneOf("window", "tumbling", "sliding", "session", "months") {
	case "months":
		return c.monthsShape()
	case "session":
		split = func(rows []row) []span { return sessions(rows, length) }
		return window.Session(length), fmt.Sprint("session: ", length), split
	case "sliding":
		slide = seconds(pick[int64](c.r, 2, 3))
		shape = window.Sliding(length, slide)
		settings = fmt.Sprintf("sliding: %s, every: %s", length, slide)
	default:
		shape = window.Tumbling(length)
		settings = fmt.Sprint("tumbling: ", length)
	}
	var offset time.Duration
	if c.sometimes(3, "window offset") {
		offset = time.Second
		shape = shape.Offset(offset)
		settings += fmt.Sprint(", offset: ", offset)
	}
	return shape, settings, func(rows []row) []span { return fixedWindows(rows, length, slide, offset) }
}

// monthZone is the zone of calendar windows. monthOffset puts one of their boundaries shortly after the first records.
const (
	monthZone   = "Europe/Paris"
	monthOffset = 13*24*time.Hour + 23*time.Hour + 14*time.Minute + 20*time.Second
)

// monthsShape is windowShape for calendar months.
func (c *chain) monthsShape() (shape window.Windows, settings string, split func([]row) []span) {
	size := pick(c.r, 1, 2)
	shape = window.Months(size)
	settings = fmt.Sprintf("months: %d, offset: %s, zone: %s", size, monthOffset, monthZone)
	slide := pick(c.r, 1, size)
	if slide < size {
		shape = window.SlidingMonths(size, slide)
		settings += fmt.Sprint(", every: ", slide)
	}
	zone := must(time.LoadLocation(monthZone))
	boundary := func(month int) time.Time {
		return time.Date(2023, time.January+time.Month(month), 14, 23, 14, 20, 0, zone)
	}
	return shape.Offset(monthOffset).Zone(monthZone), settings, func(rows []row) (all []span) {
		for month := 0; month < 24; month += slide {
			all = appendSpan(all, rows, boundary(month), boundary(month+size))
		}
		return all
	}
}

// appendSpan appends the window between two times, unless it has none of the rows.
func appendSpan(all []span, rows []row, from, to time.Time) []span {
	rows = slices.DeleteFunc(slices.Clone(rows), func(r row) bool { return r.at.Before(from) || !r.at.Before(to) })
	if len(rows) == 0 {
		return all
	}
	return append(all, span{end: to, rows: rows})
}

func sessions(rows []row, gap time.Duration) (all []span) {
	for _, r := range rows {
		if len(all) == 0 || !r.at.Before(all[len(all)-1].end) {
			all = append(all, span{})
		}
		last := &all[len(all)-1]
		last.rows = append(last.rows, r)
		last.end = r.at.Add(gap)
	}
	return all
}

// fixedWindows relies on the slide dividing a minute, because Truncate does not count from 1970.
func fixedWindows(rows []row, length, slide, offset time.Duration) (all []span) {
	var from time.Time
	for _, r := range rows {
		if earliest := r.at.Add(-length - slide).Truncate(slide).Add(offset); earliest.After(from) {
			from = earliest
		}
		for ; !from.After(r.at); from = from.Add(slide) {
			all = appendSpan(all, rows, from, from.Add(length))
		}
	}
	return all
}

// checkCountWindows checks the sums of the full windows. They have no event time, so no operator follows them.
func (c *chain) checkCountWindows(s stream) {
	size := pick(c.r, 2, 3)
	every := 1 + c.r.IntN(size)
	shape := window.SlidingCount(int64(size), int64(every))
	firstEnd := size
	trailing := c.r.IntN(2) == 0
	if trailing {
		shape = window.TrailingCount(int64(size), int64(every))
		firstEnd = every
	}
	name := c.declare(s.name, fmt.Sprintf("window: {count: %d, every: %d, trailing: %t}", size, every, trailing),
		"group_by: [lane, k]", "aggregate: {x: sum(v)}")
	out := stream{name: c.declare(name, fmt.Sprintf("set: {v: x %% %d}", modulus))}
	byWindow := engine.GroupByWindow(s.events, shape, laneKey, "id")
	sums := engine.Aggregate(byWindow, name, agg.SumOf("v", valueOf))
	out.events = engine.Map(engine.Closed[int64](sums), func(w engine.Result[int64, int64]) event {
		return event{w.Key / keys, w.Key % keys, w.Value % modulus}
	})
	for _, rows := range groups(s.rows, laneKey) {
		for to := firstEnd; to <= len(rows); to += every {
			sum := sumOf(rows[max(to-size, 0):to])
			out.rows = append(out.rows, row{event: event{rows[0].Lane, rows[0].K, sum % modulus}})
		}
	}
	c.checkRows(out)
}

// checkPanes checks the updates of windows with an allowed lateness or early results. They have no event time, so only a
// total for each key follows them.
func (c *chain) checkPanes(s stream) {
	shape, settings, split := c.windowShape()
	lateness := seconds(pick[int64](c.r, 0, 1, 6))
	if s.mayBeFinal {
		lateness = 0
	}
	settings += fmt.Sprint(", allowed_lateness: ", lateness)
	options := []engine.WindowOption{engine.AllowedLateness(lateness)}
	if lateness == 0 || c.sometimes(2, "early results before late ones") {
		interval := seconds(pick[int64](c.r, 0, 3, 3600))
		settings += fmt.Sprint(", early_results: ", interval)
		options = append(options, engine.EarlyResults(interval))
	}
	name := c.declare(s.name, "window: {"+settings+"}", "group_by: [k]", "aggregate: {x: sum(v)}")
	k := check{name: c.declare(name, "group_by: [k]", fmt.Sprintf("aggregate: {v: sum(x %% %d + 1)}", modulus))}
	sums := engine.Aggregate(engine.GroupByWindow(s.events, shape, keyOf, "k", options...), name, agg.SumOf("v", valueOf))
	rows := engine.MapRows(engine.FromState[int64](sums), func(w engine.Result[int64, int64]) event {
		return event{K: w.Key, V: w.Value%modulus + 1}
	})
	engine.AggregateRows(engine.GroupRows(rows, keyOf), k.name, engine.Sum("v", valueOf))
	if !s.inexact {
		k.want = result{}
		for _, rows := range groups(sorted(s.rows, byTime), keyOf) {
			var total int64
			for _, w := range split(rows) {
				total += sumOf(w.rows)%modulus + 1
			}
			k.want[rows[0].K] = []int64{total}
		}
	}
	c.checks = append(c.checks, k)
}
