package arrival

import (
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/internal/test/aged"
	"github.com/tridentd/tridentd/txstate"
)

const unpaid = "SELECT k FROM a WHERE NOT EXISTS " +
	"(SELECT FROM b WHERE b.k = a.k AND b.at BETWEEN a.at AND a.at + interval '30 minutes');"

// withSilentB runs a job for a while. After two minutes in which b has been silent, a advances by two hours.
func (j *job) withSilentB() *job {
	j.add("a", "1,1999-12-20T09:00:00Z", "2,1999-12-20T09:00:10Z")
	j.add("b", "1,1999-12-20T09:00:05Z")
	j.serve(func() {
		time.Sleep(2 * time.Minute)
		j.add("a", "3,1999-12-20T11:00:00Z")
		time.Sleep(30 * time.Second)
	})
	return j
}

func twoStreams(query string) string {
	return fileTable("a", "timestamptz", "") + fileTable("b", "timestamptz", "") + toFiles + query
}

func (j *job) setOnB(option string) {
	j.text = strings.Replace(j.text, "'b.csv'", "'b.csv', "+option, 1)
}

func TestAJoinWaitsForASilentStream(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		j := newJob(t, twoStreams(unpaid)).withSilentB()
		expect(t, "unpaid orders during the pause", j.output(), 0)
		j.add("b", "2,1999-12-20T09:00:20Z", "3,1999-12-20T11:00:00Z")
		j.run()
		expect(t, "unpaid orders", j.output(), 0)
	})
}

func TestStatusSaysHowToReleaseAJoinThatWaits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		j := newJob(t, twoStreams(unpaid)).withSilentB()
		expectText(t, "status", j.waiting(), "a later record in table b, which is idle but is a side of a join")
		expectText(t, "status", j.waiting(), "set the table's option idle")
		j.setOnB("idle = '1m'")
		j.serve(func() { time.Sleep(2 * time.Minute) })
		expect(t, "unpaid orders", j.output(), 1)
	})
}

// The payments come by card or in cash, and those in cash stay silent.
func TestAJoinWaitsOnlyForAWholeSide(t *testing.T) {
	for name, c := range map[string]struct {
		options    []engine.TimeOption
		cardsPause bool
		want       []string
	}{
		"one source is silent": {want: []string{"a"}},
		"both are":             {cardsPause: true},
		"both are, with idle":  {options: []engine.TimeOption{engine.IdleAfter(time.Minute)}, cardsPause: true, want: []string{"a"}},
		"both advance":         {options: []engine.TimeOption{engine.AdvanceWhenIdle()}, cardsPause: true, want: []string{"a"}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var orders, cards, cash topic
				var out alerts
				s := newService(t, func() *engine.Pipeline {
					p := engine.New("test")
					payments := engine.Merge(
						cards.stream(p, "cards").EventTime(timeOf, 0, c.options...),
						cash.stream(p, "cash").EventTime(timeOf, 0, c.options...))
					notPaid := engine.AntiJoin(orders.stream(p, "orders").EventTime(timeOf, 0), payments, time.Minute, deviceOf, deviceOf)
					engine.To(engine.Map(notPaid, deviceOf), "alerts", &out)
					return p
				})
				orders.send(0, "a", time.Now())
				cards.send(0, "other", time.Now())
				time.Sleep(5 * time.Minute)
				orders.send(0, "b", time.Now())
				if !c.cardsPause {
					cards.send(0, "b", time.Now())
				}
				time.Sleep(time.Second)
				expect(t, "unpaid orders", out.devices(t), c.want)
				s.verify()
			})
		})
	}
}

const hoursOfBoth = "SELECT window_start, count(*) AS n FROM (SELECT at FROM a UNION ALL SELECT at FROM b) u, " +
	"tumble(at, interval '1 hour') GROUP BY 1;"

// stopsForIdleness expects a run to stop at a record of b, and follows the remedy.
func (j *job) stopsForIdleness() {
	j.t.Helper()
	err := j.try(false)
	stop, stopped := errors.AsType[*batch.Error](err)
	if !stopped || stop.Code != batch.CodeBadRecord {
		j.t.Fatalf("the run has ended with %v", err)
	}
	expectText(j.t, "remedy", stop.Remedy, "set the table's option idle")
	j.setOnB("idle = '1h'")
	j.run()
}

func TestRemedyForBadRecordThatIdlenessHasMadeLate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		j := newJob(t, twoStreams(hoursOfBoth)).withSilentB()
		expect(t, "hours during the pause", j.output(), 1)
		j.add("b", "2,1999-12-20T09:00:20Z")
		j.stopsForIdleness()
		expect(t, "rejected rows", j.rowsOf("_rejected"), 1)
	})
}

// The watermark of b has followed that of a, but has not passed the latest record of b.
func TestARecordWithinTheLatenessOfAnIdleSourceIsNotLostSilently(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := strings.Replace(fileTable("b", "timestamptz", ""), "'0s'", "'3h'", 1)
		j := newJob(t, fileTable("a", "timestamptz", "")+b+toFiles+hoursOfBoth)
		j.add("b", "0,1999-12-20T11:30:00Z")
		j.withSilentB()
		j.add("b", "2,1999-12-20T09:30:00Z")
		j.stopsForIdleness()
	})
}

// The watermark of b stays where it has followed a to, while b is active again and a moves on.
func TestIdlenessIsRememberedAfterItHasEnded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := strings.Replace(fileTable("b", "timestamptz", ""), "'0s'", "'3h'", 1)
		j := newJob(t, fileTable("a", "timestamptz", "")+b+toFiles+hoursOfBoth).withSilentB()
		j.add("a", "4,1999-12-20T12:00:00Z")
		j.add("b", "4,1999-12-20T11:30:00Z")
		j.run()
		j.add("b", "2,1999-12-20T09:30:00Z")
		j.stopsForIdleness()
	})
}

func TestARecordThatMissesASlidingWindowThroughIdlenessStops(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		sliding := strings.Replace(hoursOfBoth, "tumble(at, ", "hop(at, interval '30 minutes', ", 1)
		j := newJob(t, twoStreams(sliding)).withSilentB()
		j.add("b", "2,1999-12-20T10:45:00Z")
		j.stopsForIdleness()
	})
}

func TestARecordBeyondTheLatenessHidesNoneThatIdlenessHasMadeLate(t *testing.T) {
	const beyond, within = "2,1999-12-20T08:00:00Z", "3,1999-12-20T10:45:00Z"
	for _, lines := range [][]string{{beyond, within}, {within, beyond}} {
		synctest.Test(t, func(t *testing.T) {
			sliding := strings.Replace(hoursOfBoth, "tumble(at, interval '1 hour'", "hop(at, interval '30 minutes', interval '1 day'", 1)
			j := newJob(t, twoStreams(sliding)).withSilentB()
			j.add("b", lines...)
			j.stopsForIdleness()
		})
	}
}

func TestARecordBeyondTheLatenessOfAnIdleSourceIsRejected(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		j := newJob(t, twoStreams(hoursOfBoth)).withSilentB()
		j.add("b", "2,1999-12-20T08:00:00Z")
		j.run()
		expect(t, "rejected rows", j.rowsOf("_rejected"), 1)
	})
}

func TestAnUpgradeFindsTheMatchesThatIdlenessHasCost(t *testing.T) {
	for option, want := range map[string]int{"": 0, ", idle = '1m'": 1} {
		synctest.Test(t, func(t *testing.T) {
			const view = "CREATE MATERIALIZED VIEW unpaid AS "
			j := newJob(t, fileTable("a", "timestamptz", "")+fileTable("b", "timestamptz", ", idle = '1m'")+view+unpaid).withSilentB()
			j.add("b", "2,1999-12-20T09:00:20Z", "3,1999-12-20T11:00:00Z")
			j.run()
			aged.Store(t, j.target().Dir, "p", txstate.Semantics9, nil)

			j.text = strings.Replace(j.text, ", idle = '1m'", option, 1)
			j.run()
			expect(t, "unpaid orders", j.rowsOf("unpaid"), want)
		})
	}
}
