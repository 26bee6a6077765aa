package arrival

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/tridentd/tridentd/agg"
	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/window"
)

func (s *service) watermark(source string) time.Time {
	for _, w := range s.Status().Watermarks {
		if w.Source == source {
			return time.Unix(0, w.Time)
		}
	}
	return time.Time{}
}

func countPerSecond(pings engine.Stream[ping]) {
	grouped := engine.GroupByWindow(pings, window.Tumbling(time.Second), deviceOf, "device")
	engine.Aggregate(grouped, "counts", agg.Count[ping]("n"))
}

func TestAnOutageMakesNoRecordLate(t *testing.T) {
	const idle, length = 15 * time.Second, 25 * time.Second
	refuse := func(_ *service, in *topic) {
		in.fail(refused)
		time.Sleep(length)
		in.fail(nil)
		time.Sleep(6 * time.Second) // the longest backoff
	}
	for name, outage := range map[string]func(*service, *topic){
		"the source fails": refuse,
		"the source hangs": func(_ *service, in *topic) {
			end := time.Now().Add(length)
			in.fail(func() error {
				time.Sleep(time.Until(end))
				return nil
			})
			time.Sleep(length)
		},
		"the source fails during a pause": func(s *service, in *topic) {
			s.Pause()
			refuse(s, in)
			s.Resume()
		},
		"the pipeline is down too": func(s *service, _ *topic) {
			s.stop()
			time.Sleep(length)
			s.start()
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var in topic
				s := newService(t, func() *engine.Pipeline {
					p := engine.New("test")
					countPerSecond(in.stream(p, "pings").EventTime(timeOf, 0, engine.IdleAfter(idle)))
					return p
				})
				began := time.Now()
				in.send(0, "a", began)
				in.send(1, "b", began)
				time.Sleep(time.Second)
				outage(s, &in)
				for partition := range 2 { // the producers reconnect one after the other
					for d := time.Second; d <= length; d += time.Second {
						in.send(partition, "a", began.Add(d))
					}
					time.Sleep(3 * time.Second)
				}
				var read, late int64
				for _, e := range s.entries() {
					read += e.Counts.Read
					late += e.Counts.Late
				}
				expect(t, "records", read, 52)
				expect(t, "late records", late, 0)

				time.Sleep(idle)
				last := time.Now()
				in.send(0, "a", last)
				time.Sleep(time.Second)
				expect(t, "lag of the watermark once a partition is really idle", last.Sub(s.watermark("pings")), 0)
			})
		})
	}
}

func silentInEventTime(pings engine.Stream[ping], out *alerts) {
	onPing := func(k *keyed, p ping) error { return setDeadline(k, p.At.Add(timeout)) }
	_, silent := engine.UpdateByKey(engine.GroupBy(pings, deviceOf, "device"), "deadlines", onPing, engine.OnTimer(reportSilence))
	engine.To(silent, "alerts", out)
}

func TestAnIdleSourceAdvances(t *testing.T) {
	const idle, lateness = time.Minute, 10 * time.Second
	for name, c := range map[string]struct {
		age       time.Duration // of the record when it is sent
		meanwhile func(*service, *topic)
		after     time.Duration
	}{
		"a current record":         {after: idle + timeout + lateness},
		"an old record":            {age: 24 * time.Hour, after: idle + timeout + lateness},
		"a record from the future": {age: -3 * time.Minute, after: 3*time.Minute + timeout + lateness},
		"an outage": {after: idle + timeout + lateness, meanwhile: func(_ *service, in *topic) {
			in.fail(refused)
			time.Sleep(2 * timeout)
			in.fail(nil)
		}},
		"a restart": {after: idle + timeout + lateness, meanwhile: func(s *service, _ *topic) {
			s.stop()
			time.Sleep(2 * timeout)
			s.start()
		}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var in topic
				var out alerts
				s := newService(t, func() *engine.Pipeline {
					p := engine.New("test")
					silentInEventTime(in.stream(p, "pings").EventTime(timeOf, lateness, engine.AdvanceWhenIdle()), &out)
					return p
				})
				in.send(0, "a", time.Now().Add(-c.age))
				time.Sleep(time.Second)
				if c.meanwhile != nil {
					c.meanwhile(s, &in)
				}
				time.Sleep(c.after - 2*time.Second)
				expect(t, "alerts before the deadline", out.devices(t), nil)
				time.Sleep(8 * time.Second)
				expect(t, "alerts", out.devices(t), []string{"a"})
				time.Sleep(time.Minute)
				expect(t, "batches to read, to advance and to fire", len(s.entries()), 3)
				s.verify()
			})
		})
	}
}

func TestASourceWithoutTheOptionDoesNotAdvance(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var first, second topic
		var out alerts
		s := newService(t, func() *engine.Pipeline {
			p := engine.New("test")
			advancing := first.stream(p, "advancing").EventTime(timeOf, 0, engine.AdvanceWhenIdle())
			silentInEventTime(advancing, &out)
			countPerSecond(engine.Merge(advancing, second.stream(p, "waiting").EventTime(timeOf, 0)))
			return p
		})
		began := time.Now()
		first.send(0, "a", began)
		second.send(0, "b", began.Add(-time.Minute))
		time.Sleep(2 * timeout)
		expect(t, "alerts", out.devices(t), []string{"a"})
		expect(t, "distance from the last record", s.watermark("waiting").Sub(began), 0)
		first.send(0, "a", began.Add(time.Second))
		time.Sleep(time.Second)
		expect(t, "distance after another record", s.watermark("waiting").Sub(began), time.Second)
	})
}

func TestValidateNamesAnAdvancingSource(t *testing.T) {
	for _, opts := range [][]engine.TimeOption{nil, {engine.AdvanceWhenIdle()}} {
		p := engine.New("test")
		countPerSecond(new(topic).stream(p, "pings").EventTime(timeOf, 0, opts...))
		report := must(p.Plan()).Report
		named := slices.ContainsFunc(report.BatchDependent, func(r plan.Remark) bool { return r.What == "pings" })
		expect(t, "the source is named", named, opts != nil)
	}
}

// The last record waits in the lookup until the table has followed the stream beyond it.
func TestAnIdleTableFollowsAnAdvancingReader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var in, owners topic
		var out alerts
		s := newService(t, func() *engine.Pipeline {
			p := engine.New("test")
			versions := owners.stream(p, "versions").EventTime(timeOf, 0)
			table := engine.Latest(versions, "owners", deviceOf, "id").History(time.Hour)
			pings := in.stream(p, "pings").EventTime(timeOf, 0, engine.AdvanceWhenIdle())
			silentInEventTime(engine.LookupAsOf(pings, table, "owned", deviceOf, func(p ping, _ *ping) ping { return p }), &out)
			return p
		})
		owners.send(0, "a", time.Now().Add(-time.Hour))
		in.send(0, "a", time.Now())
		time.Sleep(timeout + 2*time.Minute)
		expect(t, "alerts", out.devices(t), []string{"a"})
		s.verify()
	})
}

// The second record is late only because the watermark has advanced.
func TestAFillAdvancesOnlyWithTheOption(t *testing.T) {
	for want, options := range map[int][]engine.TimeOption{1: {engine.AdvanceWhenIdle()}, 2: nil} {
		synctest.Test(t, func(t *testing.T) {
			var in topic
			var out alerts
			s := newService(t, func() *engine.Pipeline {
				p := engine.New("test")
				silentInEventTime(in.stream(p, "pings").EventTime(timeOf, 0, engine.AdvanceWhenIdle()), &out)
				return p
			})
			began := time.Now()
			in.send(0, "a", began)
			time.Sleep(2 * timeout)
			in.send(0, "b", began.Add(time.Minute))
			time.Sleep(time.Second)
			s.stop()

			var counts table
			s.pipeline = func() *engine.Pipeline {
				p := engine.New("test", engine.WithMigration(engine.Migration{Name: "add", Backfill: []string{"counts"}}))
				pings := in.stream(p, "pings").EventTime(timeOf, 0, options...)
				silentInEventTime(pings, &out)
				countPerSecond(pings)
				engine.WriteThrough(p, "counts", &counts)
				return p
			}
			s.start()
			time.Sleep(10 * time.Second)
			expect(t, "filled windows", len(counts.memory.Content()), want)
		})
	}
}
