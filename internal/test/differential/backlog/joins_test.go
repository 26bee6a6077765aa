package backlog

import (
	"fmt"
	"time"

	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/window"
)

// joinTimes says which times of a join's right side match a time of its left side.
type joinTimes struct {
	lower, upper time.Duration
	window       time.Duration // instead of the bounds
}

// span returns the first and the last time that match a row of the left side, or one of the right side.
func (j joinTimes) span(at time.Time, left bool) (first, last time.Time) {
	switch {
	case j.window > 0:
		first = at.Truncate(j.window)
		return first, first.Add(j.window - 1)
	case left:
		return at.Add(j.lower), at.Add(j.upper)
	}
	return at.Add(-j.upper), at.Add(-j.lower)
}

// paired returns the result for two rows, of which one may be missing.
func paired(left, right *event) event {
	switch {
	case left == nil:
		return event{K: right.K, V: right.V}
	case right == nil:
		return withValue(*left, 0)
	}
	return withValue(*left, right.V)
}

// join adds an interval join with a new source.
func (c *chain) join(s stream) stream {
	other := c.source("j"+c.newName(), sideSize)
	kind := c.oneOf("join", "inner", "left", "right", "full", "anti")
	within := seconds(pick[int64](c.r, 1, 4))
	times := joinTimes{lower: -within, upper: within}
	settings := fmt.Sprint("within: ", within)
	switch {
	case kind == "anti": // which has no other bounds in Go
	case c.sometimes(3, "join in a window"):
		times = joinTimes{window: 4 * time.Second}
		settings = fmt.Sprintf("window: {tumbling: %s}", times.window)
	case c.sometimes(2, "join between"):
		times = joinTimes{lower: seconds(pick[int64](c.r, -8, 0)), upper: seconds(pick[int64](c.r, 0, 2))}
		settings = fmt.Sprintf("between: [%s, %s]", times.lower, times.upper)
	}
	where := func(left, right event) bool { return true }
	if kind != "anti" && c.portable && c.sometimes(3, "join with a condition") && c.language == inYAML { // Go has none
		where = func(left, right event) bool { return (left.V+right.V)%3 > 0 }
		settings += ", where: (v + r.v) % 3 > 0"
	}
	step := fmt.Sprintf("join: {with: %s, on: {k: k}, kind: %s, %s", other.name, kind, settings)
	out := stream{order: mergedOrder, inexact: s.inexact, retimed: true}
	out.rows = joinRows(s.rows, other.rows, kind, times, where)
	if kind == "anti" {
		out.name = c.declare(s.name, step+"}", fmt.Sprintf("set: {v: v * 31 %% %d}", modulus), keep)
		unmatched := engine.AntiJoin(s.events, other.events, within, keyOf, keyOf).Name(out.name)
		out.events = engine.Map(unmatched, func(e event) event { return paired(&e, nil) })
		return out
	}
	out.name = c.declare(s.name, step+", as: r}",
		fmt.Sprintf(`set: {lane: "lane ?? 0", k: "k ?? r.k", v: "((v ?? 0) * 31 + (r.v ?? 0)) %% %d"}`, modulus), keep)
	left := joinSide(s, kind == "right" || kind == "full")
	right := joinSide(other, kind == "left" || kind == "full")
	if times.window > 0 {
		out.events = engine.JoinWindows(left, right, window.Tumbling(times.window), paired).Name(out.name)
	} else {
		out.events = engine.JoinBetween(left, right, times.lower, times.upper, paired).Name(out.name)
	}
	return out
}

func joinSide(s stream, mayBeMissing bool) *engine.Side[int64, event] {
	if mayBeMissing {
		return engine.Outer(engine.GroupBy(s.events, keyOf))
	}
	return engine.Inner(engine.GroupBy(s.events, keyOf))
}

// joinRows is the model of a join. A pair has the later time of its rows, and an unmatched row the last time at which a
// match was possible.
func joinRows(left, right []row, kind string, times joinTimes, where func(left, right event) bool) (out []row) {
	rightMatched := make([]bool, len(right))
	for _, l := range left {
		first, last := times.span(l.at, true)
		matched := false
		for i, r := range right {
			if l.K != r.K || r.at.Before(first) || r.at.After(last) || !where(l.event, r.event) {
				continue
			}
			matched = true
			rightMatched[i] = true
			pair := row{event: paired(&l.event, &r.event), at: l.at}
			if r.at.After(l.at) {
				pair.at = r.at
			}
			if kind != "anti" {
				out = append(out, pair)
			}
		}
		if !matched && kind != "inner" && kind != "right" {
			out = append(out, row{event: paired(&l.event, nil), at: last})
		}
	}
	for i, r := range right {
		if !rightMatched[i] && (kind == "right" || kind == "full") {
			_, last := times.span(r.at, false)
			out = append(out, row{event: paired(nil, &r.event), at: last})
		}
	}
	return out
}
