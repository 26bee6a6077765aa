package arrival

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/tridentd/tridentd/engine"
)

// Partition 0 is past the deadline of device b. Partition 1 gets one record with a time, and then others at regular intervals.
func TestAPartitionWithoutUsableTimesBecomesIdle(t *testing.T) {
	const idle = 10 * time.Second
	for name, c := range map[string]struct {
		at     func(began time.Time) time.Time
		alerts []string
	}{
		"bad records":   {func(time.Time) time.Time { return time.Time{} }, []string{"b"}},
		"future rows":   {func(began time.Time) time.Time { return began.AddDate(1, 0, 0) }, []string{"b"}},
		"the same time": {func(began time.Time) time.Time { return began }, nil},
	} {
		for _, every := range []time.Duration{100 * time.Millisecond, 7 * time.Second} {
			t.Run(name+" every "+every.String(), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					var in topic
					var out alerts
					s := newService(t, func() *engine.Pipeline {
						p := engine.New("test", engine.OnBadRecord(engine.Skip))
						silentInEventTime(in.stream(p, "pings").EventTime(timeOf, 0, engine.IdleAfter(idle)), &out)
						return p
					})
					began := time.Now()
					in.send(1, "b", began)
					sendUntil := func(end time.Duration) {
						for time.Since(began) < end {
							in.send(0, "a", began.Add(2*timeout))
							in.send(1, "c", c.at(began))
							time.Sleep(every)
						}
					}
					sendUntil(idle / 2)
					expect(t, "alerts before the idle timeout", out.devices(t), nil)
					sendUntil(2 * idle)
					expect(t, "alerts", out.devices(t), c.alerts)
					s.verify()
				})
			})
		}
	}
}

func TestShortRunsFindAPartitionWithoutUsableTimesIdle(t *testing.T) {
	for name, c := range map[string]struct {
		second  string
		results int
	}{
		"future rows": {"y,2099-01-01T00:00:00Z", 1},
		"other rows":  {"y,1999-12-20T09:00:00Z", 0},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				j := newJob(t, "CREATE TABLE a (k text, at timestamptz) WITH (connector = 'file', paths = 'a*.csv', format = 'csv', "+
					"event_time = 'at', lateness = '0s');"+toFiles+hourly+";")
				for _, want := range []int{0, 0, c.results} {
					j.add("a1", "x,1999-12-20T09:00:00Z", "x,1999-12-20T10:00:00Z")
					j.add("a2", c.second)
					j.run()
					expect(t, "results", j.output(), want)
					time.Sleep(40 * time.Second)
				}
			})
		})
	}
}
