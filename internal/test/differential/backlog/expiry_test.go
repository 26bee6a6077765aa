package backlog

import (
	"fmt"
	"slices"
	"time"

	"github.com/tridentd/tridentd/agg"
	"github.com/tridentd/tridentd/engine"
)

// dedup keeps the first row of each key, at times with a TTL. The keys recur across partitions if the rows allow it.
func (c *chain) dedup(s stream) stream {
	var ttl time.Duration
	if !s.untimed && c.sometimes(2, "dedup with a ttl") {
		ttl = seconds(pick[int64](c.r, 1, 4, 15))
	}
	lanes, values := int64(1), int64(16)
	if ttl > 0 {
		values = 2
	}
	for _, n := range []int64{2, 5, 16} {
		if !s.tiesRace && !races(s.rows, func(e event) int64 { return e.V % n }, ttl) {
			lanes, values = 0, n
			break
		}
	}
	id := func(e event) int64 { return e.Lane*lanes*values + e.V%values }
	setID := fmt.Sprintf("set: {id: lane * %d + v %% %d}", lanes*values, values)
	s.name = c.declare(s.name, setID, dedupStep("id", ttl), keep)
	s.events = engine.Dedup(s.events, s.name, id, expiry(ttl)...)
	var passed []row
	for _, r := range s.rows {
		if !slices.ContainsFunc(passed, func(p row) bool { return id(p.event) == id(r.event) && repeats(p, r, ttl) }) {
			passed = append(passed, r)
		}
	}
	s.rows = passed
	return s
}

func dedupStep(by string, ttl time.Duration) string {
	if ttl == 0 {
		return fmt.Sprintf("dedup: {by: [%s]}", by)
	}
	return fmt.Sprintf("dedup: {by: [%s], ttl: %s}", by, ttl)
}

func expiry(ttl time.Duration) []engine.Expiry {
	if ttl == 0 {
		return nil
	}
	return []engine.Expiry{engine.TTL(ttl)}
}

// repeats reports whether only one of two rows with the same key may pass a dedup.
func repeats(a, b row, ttl time.Duration) bool { return ttl == 0 || a.at.Sub(b.at).Abs() < ttl }

// races reports whether rows of different partitions repeat each other, so that the one that is read first passes.
func races(rows []row, key func(event) int64, ttl time.Duration) bool {
	return slices.ContainsFunc(rows, func(a row) bool {
		return slices.ContainsFunc(rows, func(b row) bool {
			return a.Lane != b.Lane && key(a.event) == key(b.event) && repeats(a, b, ttl)
		})
	})
}

// checkRepeats deduplicates by a key whose rows race. In whichever order they arrive, no row that passes repeats
// another that does, and each row that is dropped repeats one that has passed.
func (c *chain) checkRepeats(s stream) {
	rowsDiffer := len(groups(s.rows, whole)) == len(s.rows)
	if s.inexact || s.untimed || !rowsDiffer {
		return
	}
	c.drawn.note("racing dedup", true)
	ttl := seconds(pick[int64](c.r, 1, 2, 4, 15))
	s.name = c.declare(s.name, dedupStep("k", ttl))
	s.events = engine.Dedup(s.events, s.name, keyOf, engine.TTL(ttl))
	verify := func(counts result) (faults []string) {
		total := 0
		for _, r := range s.rows {
			passed := slices.Equal(counts[whole(r.event)], []int64{1})
			repeated := slices.ContainsFunc(s.rows, func(other row) bool {
				return other.event != r.event && other.K == r.K && repeats(other, r, ttl) && counts[whole(other.event)] != nil
			})
			if passed == repeated {
				faults = append(faults, fmt.Sprintf("%s has passed: %t; it repeats a row that has: %t", r, passed, repeated))
			}
			if passed {
				total++
			}
		}
		if total != len(counts) {
			faults = append(faults, fmt.Sprintf("only %d of %v are rows of the input", total, counts))
		}
		return faults
	}
	c.checks = append(c.checks, check{name: c.countRows(s), verify: verify})
}

// checkExpiry adds a sum with a TTL. It has a source of its own, which is not finished, so that some rows remain.
func (c *chain) checkExpiry() {
	from := c.input.addStream(c.dice, "unfinished", sideSize)
	s := c.streamOf(from)
	ttl := seconds(pick[int64](c.r, 2, 4, 15))
	k := check{want: result{}}
	k.name = c.declare(s.name, "group_by: [k]", fmt.Sprint("aggregate: {x: sum(v)}, ttl: ", ttl))
	engine.Aggregate(engine.GroupBy(s.events, keyOf), k.name, agg.SumOf("x", valueOf)).TTL(ttl)
	watermark := time.Unix(from.watermark(record.isData), 0)
	for _, rows := range groups(sorted(s.rows, byTime), keyOf) {
		var sum int64
		var expires time.Time
		for _, r := range rows {
			if !r.at.Before(expires) {
				sum = 0
			}
			sum += r.V
			expires = r.at.Add(ttl)
		}
		if expires.After(watermark) {
			k.want[rows[0].K] = []int64{sum}
		}
	}
	c.checks = append(c.checks, k)
}
