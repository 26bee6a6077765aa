// Package lateness holds a pipeline with allowed lateness, hidden windows, and updaters with windows or two clocks. It
// is a program written against the release: do not adapt it to later changes.
package lateness

import (
	"fmt"
	"time"

	"github.com/tridentd/tridentd/agg"
	"github.com/tridentd/tridentd/cli"
	"github.com/tridentd/tridentd/codec"
	"github.com/tridentd/tridentd/emitter/file"
	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/window"
)

const (
	// century keeps limits in batch time from being reached, so that results do not depend on the date of the run.
	century = 36500 * 24 * time.Hour
	// ReminderDelay is the one limit in batch time that has passed when the store is resumed.
	ReminderDelay = 15 * time.Second
	// RemindedID is the id of the sale that sets a timer with that delay.
	RemindedID = 70
)

type event struct {
	ID     int64
	Team   string
	Points int64
	At     time.Time
}

func idOf(e event) int64     { return e.ID }
func teamOf(e event) string  { return e.Team }
func pointsOf(e event) int64 { return e.Points }

func source(p *engine.Pipeline, name string) engine.Stream[event] {
	return engine.From(p, name, file.Paths("in/"+name+".jsonl"), codec.StdJSON[event]()).
		EventTime(func(e event) time.Time { return e.At }, 0, engine.IdleAfter(century))
}

// count stores how often each result has been emitted.
func count(results engine.Stream[string], name string) {
	byResult := engine.GroupBy(results, func(r string) string { return r }, "result")
	engine.Aggregate(byResult, name, agg.Count[string]("n"))
}

// sum adds up the points of each team in each window.
func sum(in engine.Stream[event], name string, w window.Windows, opts ...engine.WindowOption) *engine.State[string] {
	opts = append(opts, engine.Retention(century))
	return engine.Aggregate(engine.GroupByWindow(in, w, teamOf, "team", opts...), name, agg.SumOf("points", pointsOf))
}

// Pipeline returns the pipeline. Only the scores have late records.
func Pipeline() *engine.Pipeline {
	p := engine.New("lateness", engine.WithLedger(engine.Ledger{MaxAge: -1}))
	correct(source(p, "scores"))
	sales := engine.Dedup(source(p, "sales"), "first_sales", idOf, engine.TTL(10*time.Minute))
	hide(sales)
	update(sales)
	return p
}

func correct(scores engine.Stream[event]) {
	allowed := engine.AllowedLateness(30 * time.Minute)
	countPanes := func(s *engine.State[string], name string) {
		count(engine.Map(engine.Panes[int64](s), func(p engine.Pane[string, int64]) string {
			return fmt.Sprint(p.Window.Start.Format(time.TimeOnly), " ", p.Key, " ", p.Value, " ", p.Timing)
		}), name)
	}
	countPanes(sum(scores, "board", window.Tumbling(10*time.Minute), allowed), "board_panes")
	countPanes(sum(scores, "rallies", window.Session(4*time.Minute), allowed), "rally_panes")
	countPanes(sum(scores, "hours", window.Tumbling(time.Hour), allowed, engine.EarlyResults(century)), "hour_panes")
}

func hide(sales engine.Stream[event]) {
	sum(sales, "last_hour", window.Sliding(time.Hour, 5*time.Minute), engine.HideOpenWindows())
	sum(sales, "visits", window.Session(7*time.Minute), engine.HideOpenWindows())
}

type teamKey = engine.Keyed[string, int64, string]

func addPoints(k *teamKey, e event) {
	points, _ := k.Value()
	k.Set(points + e.Points)
}

// report emits the points of a key with the time of a timer.
func report(k *teamKey, at time.Time) error {
	points, _ := k.Value()
	k.Emit(fmt.Sprint(at.Format(time.TimeOnly), " ", k.Key(), " ", points))
	return nil
}

func update(sales engine.Stream[event]) {
	inWindow := func(k *teamKey, e event) error {
		addPoints(k, e)
		k.SetTimer(k.Window().End)
		return nil
	}
	byPeriod := engine.GroupByWindow(sales, window.Tumbling(20*time.Minute), teamOf, "team")
	_, ended := engine.UpdateByKey(byPeriod, "periods", inWindow, engine.OnTimer(report))
	count(ended, "ended_periods")

	onBothClocks := func(k *teamKey, e event) error {
		addPoints(k, e)
		k.SetTimer(e.At.Add(15 * time.Minute))
		if e.ID == RemindedID {
			k.SetTimerByBatch(k.BatchTime().Add(ReminderDelay))
		}
		return nil
	}
	remind := func(k *teamKey, _ time.Time) error {
		k.Emit("reminder for " + k.Key())
		return nil
	}
	byTeam := engine.GroupBy(sales, teamOf, "team")
	_, fired := engine.UpdateByKey(byTeam, "teams", onBothClocks, engine.OnTimer(report), engine.OnTimerByBatch(remind))
	count(fired, "fired")
}

// Main runs the command line.
func Main() { cli.Main(Pipeline()) }
