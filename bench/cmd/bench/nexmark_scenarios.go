package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"slices"
)

// Comparison relates the CPU time per event of two setups, query by query.
type Comparison struct {
	Scenario string    `json:"scenario"`
	Sides    [2]string `json:"sides"`
	Pairs    []Pair    `json:"pairs"`
}

// Pair is the two runs of a query in a Comparison.
type Pair [2]NexmarkRun

func (p Pair) ratio() float64 { return p[0].cpuPerMillion() / p[1].cpuPerMillion() }

// ratios returns the geometric mean, the lowest and the highest of the ratios. There must be a pair.
func (c Comparison) ratios() (mean, lowest, highest float64) {
	lowest = math.Inf(1)
	for _, p := range c.Pairs {
		mean += math.Log(p.ratio()) / float64(len(c.Pairs))
		lowest, highest = min(lowest, p.ratio()), max(highest, p.ratio())
	}
	return math.Exp(mean), lowest, highest
}

func (c Comparison) disturbed() bool {
	return slices.ContainsFunc(c.Pairs, func(p Pair) bool { return max(p[0].Other, p[1].Other) > quietShare })
}

func (c Comparison) print(w io.Writer) {
	fmt.Fprintf(w, "\n%s: CPU seconds per million events. Only runs with the right result are listed.\n\n", c.Scenario)
	fmt.Fprintf(w, "| query | %s | %s | ratio | peak MiB | rows written |\n", c.Sides[0], c.Sides[1])
	fmt.Fprintln(w, "|---|---|---|---|---|---|")
	for _, p := range c.Pairs {
		fmt.Fprintf(w, "| %s | %.2f | %.2f | %.2f | %s; %s | %s; %s |\n",
			p[0].Query, p[0].cpuPerMillion(), p[1].cpuPerMillion(), p.ratio(),
			orDash(p[0].PeakMemory>>20), orDash(p[1].PeakMemory>>20), orDash(p[0].Written), orDash(p[1].Written))
	}
	mean, _, _ := c.ratios()
	fmt.Fprintf(w, "| geometric mean of %d | | | %.2f | | |\n", len(c.Pairs), mean)
}

func orDash(n int64) string {
	if n == 0 {
		return "–"
	}
	return short(float64(n))
}

func (r *Report) nexmarkRun(setup Setup) (NexmarkRun, bool) {
	i := slices.IndexFunc(r.Nexmark, func(run NexmarkRun) bool { return run.Setup == setup })
	if i < 0 {
		return NexmarkRun{}, false
	}
	return r.Nexmark[i], true
}

// runAll runs each query with each of the setups in turn. A failure does not stop the other runs.
func (s *suite) runAll(ctx context.Context, setups ...Setup) (failed error) {
	for _, q := range s.queries {
		for _, setup := range setups {
			if ctx.Err() != nil {
				return errors.Join(failed, ctx.Err())
			}
			if _, err := s.measure(ctx, q, setup); err != nil {
				s.say("%v", err)
				failed = errors.Join(failed, err)
			}
		}
	}
	return failed
}

// comparison adds the queries that have a run with both setups to the report. It reports whether there are any.
func (s *suite) comparison(scenario string, sides [2]string, first, second Setup) (Comparison, bool) {
	c := Comparison{Scenario: scenario, Sides: sides}
	for _, q := range s.queries {
		first.Query, second.Query = q.name, q.name
		a, okA := s.report.nexmarkRun(first)
		b, okB := s.report.nexmarkRun(second)
		if okA && okB {
			c.Pairs = append(c.Pairs, Pair{a, b})
		}
	}
	if len(c.Pairs) == 0 {
		return c, false
	}
	s.report.Comparisons = append(s.report.Comparisons, c)
	return c, true
}

func anyQuery(query) bool { return true }

// nexmarkFloor compares tridentd with DuckDB, which computes each result once, with one thread.
func nexmarkFloor(ctx context.Context, b *bench) error {
	s, err := newSuite(ctx, b, anyQuery)
	if err != nil {
		return err
	}
	ours, floor := s.setup(engineOurs, 1e6), s.setup(engineFloor, 1e6)
	err = s.runAll(ctx, ours, floor)
	if c, ok := s.comparison("nexmark", [2]string{engineOurs, engineFloor}, ours, floor); ok {
		mean, _, highest := c.ratios()
		var peak int64
		for _, p := range c.Pairs {
			peak = max(peak, p[0].PeakMemory)
		}
		b.atMost("Nexmark: CPU against DuckDB, geometric mean", mean, 1.6, "times", c.disturbed())
		b.atMost("Nexmark: CPU against DuckDB, worst query", highest, 8, "times", c.disturbed())
		b.atMost("Nexmark: peak memory", float64(peak>>20), 512, "MiB", c.disturbed())
	}
	return err
}

// variant is a scenario that compares a changed setup of tridentd with the default.
type variant struct {
	scenario, label string
	applies         func(query) bool
	times           int // as many events
	settings        string
	limit           float64 // the goal for the highest ratio
}

var (
	nexmarkScale   = variant{"nexmark-scale", "10 times the events", anyQuery, 10, "", 1.5}
	nexmarkMemory  = variant{"nexmark-memory", "256 MiB", query.joins, 1, "memory_limit: 256MiB", 1.5}
	nexmarkBatches = variant{"nexmark-batches", "batches of 1,000", query.stateful, 1, "batch: {max_records: 1000}", 2.5}
)

func (v variant) run(ctx context.Context, b *bench) error {
	s, err := newSuite(ctx, b, v.applies)
	if err != nil {
		return err
	}
	base := s.setup(engineOurs, 1e6)
	changed := base
	changed.Events, changed.Settings = base.Events*v.times, v.settings
	err = s.runAll(ctx, changed, base)
	if c, ok := s.comparison(v.scenario, [2]string{v.label, "default"}, changed, base); ok {
		_, _, highest := c.ratios()
		b.atMost("Nexmark: CPU per event with "+v.label+", worst query", highest, v.limit, "times", c.disturbed())
	}
	return err
}

// nexmarkFlink compares Flink SQL with tridentd, from Kafka. Flink's JVM ends before tridentd's runs begin.
func nexmarkFlink(ctx context.Context, b *bench) error {
	s, err := newSuite(ctx, b, b.flinkRuns)
	if err != nil {
		return err
	}
	if err := b.startKafka(ctx); err != nil {
		return err
	}
	flink, ours := s.setup(engineFlink, 5e6), s.setup(engineOurs, 5e6)
	flink.Kafka, ours.Kafka = true, true
	err = errors.Join(s.runAll(ctx, flink), s.stopFlink())
	err = errors.Join(err, s.runAll(ctx, ours))
	if c, ok := s.comparison("nexmark-flink", [2]string{engineFlink, engineOurs}, flink, ours); ok {
		mean, lowest, _ := c.ratios()
		b.atLeast("Nexmark: Flink's CPU against ours, geometric mean", mean, 6, "times", c.disturbed())
		b.atLeast("Nexmark: Flink's CPU against ours, worst query", lowest, 3, "times", c.disturbed())
	}
	return err
}
