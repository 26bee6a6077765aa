package arrival

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/tridentd/tridentd/agg"
	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/internal/test/aged"
	"github.com/tridentd/tridentd/txstate"
	"github.com/tridentd/tridentd/window"
)

// The rows from the future share a key with an ordinary one, or have their own.
func TestFutureRowsDoNotMoveADrain(t *testing.T) {
	for name, c := range map[string]struct {
		query   string
		results int
		reach   time.Duration // how far the ordinary rows need the watermark to pass the last of them
	}{
		"hours":  {hourly, 1, time.Hour},
		"days":   {strings.Replace(hourly, "1 hour", "1 day", 1), 1, 24 * time.Hour},
		"nested": {"SELECT date_trunc('day', window_start) AS day, sum(n) AS n FROM (" + hourly + ") h GROUP BY 1", 1, 24 * time.Hour},
		"sessions": {
			"SELECT k, began, count(*) AS n FROM " +
				"(SELECT k, session_start(at, interval '2 hours') OVER (PARTITION BY k) AS began FROM a) s GROUP BY 1, 2",
			1, 2 * time.Hour,
		},
		"over": {"SELECT k, lag(at) OVER (PARTITION BY k ORDER BY at) AS before FROM a", 2, 0},
		"rank": {"SELECT DISTINCT ON (date_trunc('hour', at)) k, at FROM a ORDER BY date_trunc('hour', at), at", 1, time.Hour},
		"join": {
			"SELECT k FROM a WHERE NOT EXISTS (SELECT FROM b WHERE b.k = a.k AND b.at BETWEEN a.at AND a.at + interval '3 hours')",
			2, 3 * time.Hour,
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				j := newJob(t, fileTable("a", "timestamptz", "")+fileTable("b", "timestamptz", "")+toFiles+c.query+";")
				j.add("a", "x,1999-12-20T09:00:00Z", "x,2000-01-01T09:00:00Z", "y,2099-01-01T00:00:00Z", "x,1999-12-20T09:10:00Z")
				j.add("b", "z,1999-12-20T09:10:00Z")
				j.drain()
				expect(t, "results", j.output(), c.results)
				last := time.Date(1999, 12, 20, 9, 10, 0, 0, time.UTC)
				if mark := j.watermark(); mark.Before(last) || mark.After(last.Add(c.reach+time.Millisecond)) {
					t.Errorf("the drain has raised the watermark to %s", mark)
				}
				expectText(t, "status", j.waiting(), "because of future rows")
			})
		})
	}
}

func TestADrainReleasesWhatEndsInTheFuture(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const weeks = "SELECT date_trunc('week', window_start) AS week, sum(n) AS n FROM (" + hourly + ") h GROUP BY 1;"
		j := newJob(t, fileTable("a", "timestamptz", "")+toFiles+weeks)
		j.add("a", "x,2000-01-01T00:30:00Z")
		j.drain()
		expect(t, "results", j.output(), 1)
	})
}

func TestStatusSaysHowToEndAStallByFutureRows(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		j := newJob(t, fileTable("a", "timestamptz", "")+toFiles+hourly+";")
		j.add("a", "x,2000-01-01T07:00:00Z", "x,2000-01-01T08:00:00Z")
		j.run()
		expect(t, "results", j.output(), 0)
		expectText(t, "status", j.waiting(), "2 wait because of future rows, which do not raise the watermark, so results stall")
		expectText(t, "status", j.waiting(), "set the table's option future")

		j.text = strings.Replace(j.text, "lateness", "future = '10h', lateness", 1)
		j.add("a", "x,2000-01-01T09:00:00Z")
		j.run()
		expect(t, "results", j.output(), 2)
	})
}

func TestLocalTimesAreComparedWithTheLocalClock(t *testing.T) {
	for name, c := range map[string]struct{ zone, timeType, now, ahead string }{
		"east":      {"Asia/Shanghai", "timestamp", "2000-01-01 08:00:00", "2000-01-01 10:00:00"},
		"west":      {"America/New_York", "timestamp", "1999-12-31 19:00:00", "1999-12-31 21:00:00"},
		"not local": {"Asia/Shanghai", "timestamptz", "2000-01-01 00:00:00Z", "2000-01-01 02:00:00Z"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				j := newJob(t, "SET timezone = '"+c.zone+"';"+fileTable("a", c.timeType, "")+toFiles+hourly+";")
				j.add("a", "x,"+c.now, "x,"+c.ahead)
				j.run()
				expect(t, "watermark", j.watermark().Format(time.DateTime), strings.TrimSuffix(c.now, "Z"))
			})
		})
	}
}

func TestComputedLocalTimesAreComparedWithTheLocalClock(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		j := newJob(t, `SET timezone = 'Asia/Shanghai';
			CREATE TABLE a (k text, at text, local timestamp GENERATED ALWAYS AS (at::timestamp) STORED)
			WITH (connector = 'file', paths = 'a.csv', format = 'csv', event_time = 'local', compute_generated = true);
			CREATE MATERIALIZED VIEW hours AS SELECT window_start, count(*) FROM a, tumble(local, interval '1 hour') GROUP BY 1;`)
		j.add("a", "x,2000-01-01 08:00:00", "x,2000-01-01 10:00:00")
		j.run()
		expect(t, "watermark", j.watermark().Format(time.DateTime), "2000-01-01 08:00:00")
	})
}

func TestAnUpgradeCountsTheFutureRowsThatWereRejected(t *testing.T) {
	for option, want := range map[string]int{"": 1, ", future = '1h'": 0} {
		synctest.Test(t, func(t *testing.T) {
			const total = "CREATE MATERIALIZED VIEW total AS SELECT k, count(*) AS n FROM a GROUP BY k;"
			j := newJob(t, fileTable("a", "timestamptz", ", future = '1h'")+total)
			j.add("a", "x,2000-01-01T00:00:00Z", "y,2000-01-01T09:00:00Z")
			j.run()
			aged.Store(t, j.target().Dir, "p", txstate.Semantics9, nil)

			j.text = strings.Replace(j.text, ", future = '1h'", option, 1)
			j.run()
			expect(t, "corrections", len(aged.Corrections(t, j.target().Dir, "p")), want)
			expect(t, "groups", j.rowsOf("total"), 1+want)
		})
	}
}

func TestAFutureRowCountsAndLeavesTheWatermark(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var in topic
		var counts table
		s := newService(t, func() *engine.Pipeline {
			p := engine.New("test")
			grouped := engine.GroupByWindow(in.stream(p, "pings").EventTime(timeOf, 0), window.Tumbling(time.Hour), deviceOf, "device")
			engine.Aggregate(grouped, "counts", agg.Count[ping]("n"))
			engine.WriteThrough(p, "counts", &counts)
			return p
		})
		began := time.Now()
		in.send(0, "london", began)
		in.send(1, "tokyo", began.Add(2*time.Hour))
		time.Sleep(2 * time.Minute)
		in.send(0, "london", began)
		time.Sleep(time.Second)
		expect(t, "distance of the watermark", s.watermark("pings").Sub(began), 0)
		expect(t, "windows", len(counts.memory.Content()), 2)
		s.verify()
	})
}
