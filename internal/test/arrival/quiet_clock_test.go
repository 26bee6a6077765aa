package arrival

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kfake"

	"github.com/tridentd/tridentd/agg"
	"github.com/tridentd/tridentd/emitter"
	"github.com/tridentd/tridentd/emitter/kafka"
	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/sink"
	"github.com/tridentd/tridentd/sink/sinktest"
	"github.com/tridentd/tridentd/state"
	"github.com/tridentd/tridentd/txstate/kafkajournal"
)

func silentInBatchTime(pings engine.Stream[ping], timeout time.Duration) engine.Stream[string] {
	onPing := func(k *keyed, _ ping) error { return setDeadline(k, k.BatchTime().Add(timeout)) }
	grouped := engine.GroupBy(pings, deviceOf, "device")
	_, silent := engine.UpdateByKey(grouped, "deadlines", onPing, engine.OnTimerByBatch(reportSilence))
	return silent
}

// fleet reports the devices that have sent nothing for a while, in batch time. One ping of each takes several batches.
type fleet struct {
	in        topic
	out, copy alerts
	options   []engine.PipelineOption
}

func (f *fleet) declare() (*engine.Pipeline, engine.Stream[string]) {
	p := engine.New("test", append(slices.Clone(f.options), engine.WithBatching(engine.Batching{MaxRecords: 10}))...)
	pings := f.in.stream(p, "pings")
	silent := silentInBatchTime(pings, timeout)
	engine.To(silent, "alerts", &f.out)
	engine.To(engine.Map(pings, deviceOf), "copy", &f.copy)
	return p, silent
}

func (f *fleet) pipeline() *engine.Pipeline {
	p, _ := f.declare()
	return p
}

func (f *fleet) pingHealthy() {
	for i := range 200 {
		f.in.send(i%2, fmt.Sprint("healthy ", i), time.Now())
	}
}

// start runs the service until it has read a ping of each device. One of them is broken, and sends no other.
func (f *fleet) start(t *testing.T) *service {
	f.in.send(0, "broken", time.Now())
	f.pingHealthy()
	s := newService(t, f.pipeline)
	time.Sleep(time.Second)
	return s
}

// passDeadlines lets the deadlines of the first pings pass. The healthy devices ping again in time.
func (f *fleet) passDeadlines() {
	time.Sleep(timeout - 10*time.Second)
	f.pingHealthy()
	time.Sleep(15 * time.Second)
}

func TestTimersWaitForTheBacklog(t *testing.T) {
	for name, interrupt := range map[string]func(f *fleet, s *service, sinkFails *atomic.Bool){
		"a restart": func(f *fleet, s *service, _ *atomic.Bool) {
			s.stop()
			f.passDeadlines()
			s.start()
		},
		"a bounded run": func(f *fleet, s *service, _ *atomic.Bool) {
			s.stop()
			f.passDeadlines()
			must(0, engine.Run(s.t.Context(), f.pipeline(), engine.Options{DataDir: s.dir, UntilCaughtUp: true}))
		},
		"a restart with recorded batches": func(f *fleet, s *service, sinkFails *atomic.Bool) {
			s.stop()
			f.passDeadlines()
			sinkFails.Store(true)
			s.start()
			time.Sleep(time.Second)
			expect(s.t, "a batch is recorded", len(must(s.Positions(s.t.Context())).Recorded) > 0, true)
			s.Drain()
			<-s.Done()
			sinkFails.Store(false)
			s.start()
		},
		"a pause": func(f *fleet, s *service, _ *atomic.Bool) {
			s.Pause()
			f.passDeadlines()
			s.Resume()
		},
		"an outage of a sink": func(f *fleet, _ *service, sinkFails *atomic.Bool) {
			sinkFails.Store(true)
			f.passDeadlines()
			time.Sleep(time.Minute)
			sinkFails.Store(false)
		},
		"a short outage of the source": func(f *fleet, _ *service, _ *atomic.Bool) {
			time.AfterFunc(timeout-15*time.Second, func() { f.in.fail(refused) })
			f.passDeadlines()
			f.in.fail(nil)
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var f fleet
				var sinkFails atomic.Bool
				f.copy.memory.Fault = func(op string, _ bool) error {
					if op == "commit" && sinkFails.Load() {
						return refused()
					}
					return nil
				}
				s := f.start(t)
				interrupt(&f, s, &sinkFails)
				time.Sleep(time.Minute)
				expect(t, "alerts", f.out.devices(t), []string{"broken"})
				expect(t, "warning", s.warnsOfTimers(), false)
				s.verify()
			})
		})
	}
}

func (s *service) warnsOfTimers() bool {
	return strings.Contains(fmt.Sprint(s.Status().Warnings), "timers in batch time stopped waiting")
}

func TestAnUnreadableSourceHoldsTimersForALimitedTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var f fleet
		s := f.start(t)
		time.Sleep(timeout - 10*time.Second)
		batches := len(s.entries())
		f.in.fail(refused)
		time.Sleep(29 * time.Second)
		expect(t, "batches while the clock stands", len(s.entries()), batches)
		time.Sleep(2 * time.Second)
		expect(t, "alerts", len(f.out.devices(t)), 201)
		expect(t, "warning", s.warnsOfTimers(), true)
	})
}

// table is an external state.
type table struct{ memory sinktest.MemoryTable }

func (*table) Describe(state.Schema) (string, error)                        { return "memory", nil }
func (*table) Expires() bool                                                { return false }
func (m *table) Open(string, state.Schema, emitter.Env) (sink.Table, error) { return m.memory.Open() }

// The second restart fills a new state from batches with a held clock. Its migration is then the last ledger entry.
func TestAFillRepeatsTheHeldClock(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var f fleet
		s := f.start(t)
		s.stop()
		f.passDeadlines()
		s.start()
		time.Sleep(time.Second)
		s.stop()
		f.passDeadlines()

		var counts table
		f.options = []engine.PipelineOption{engine.WithMigration(engine.Migration{Name: "add", Backfill: []string{"counts"}})}
		s.pipeline = func() *engine.Pipeline {
			p, silent := f.declare()
			engine.Aggregate(engine.GroupBy(silent, strings.Clone, "device"), "counts", agg.Count[string]("n"))
			engine.WriteThrough(p, "counts", &counts)
			return p
		}
		s.start()
		time.Sleep(time.Minute)
		expect(t, "alerts", f.out.devices(t), []string{"broken"})
		expect(t, "devices in the filled state", len(counts.memory.Content()), 1)
	})
}

// Each run starts with an empty disk, and takes over from the journal.
func TestTimersWaitAfterATakeover(t *testing.T) {
	for name, options := range map[string][]engine.PipelineOption{
		"alone": nil, "cluster": {engine.WithCluster(engine.Cluster{Slots: 2})},
	} {
		t.Run(name, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
			defer cancel()
			broker := must(kfake.NewCluster(kfake.NumBrokers(1)))
			defer broker.Close()
			journal := kafkajournal.New(kafka.Config{Brokers: broker.ListenAddrs(), Timeout: time.Minute}).Lease(time.Minute)
			options = append(options, engine.WithLedger(engine.Ledger{In: journal}))
			var in topic
			var out alerts
			start := func(o engine.Options, timeout time.Duration, batching engine.Batching) *engine.Handle {
				p := engine.New("test", append(slices.Clone(options), engine.WithBatching(batching))...)
				engine.To(silentInBatchTime(in.stream(p, "pings"), timeout), "alerts", &out)
				o.DataDir = t.TempDir()
				return must(engine.Start(ctx, p, o))
			}
			send := func(devices ...string) {
				for _, device := range devices {
					in.send(0, device, time.Now())
				}
			}
			// The interval allows the first run only one batch, so it leaves timers that are overdue.
			send("a", "b", "c", "broken")
			h := start(engine.Options{}, time.Millisecond, engine.Batching{Interval: time.Hour})
			must(0, h.WaitFor(ctx, 1))
			h.Drain()
			must(0, h.Wait())
			send("a", "b", "c")
			must(0, start(engine.Options{UntilCaughtUp: true}, time.Hour, engine.Batching{MaxRecords: 1}).Wait())
			expect(t, "alerts", out.devices(t), []string{"broken"})
		})
	}
}
