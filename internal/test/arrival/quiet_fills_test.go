package arrival

import (
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kfake"

	"github.com/tridentd/tridentd/admin"
	"github.com/tridentd/tridentd/agg"
	"github.com/tridentd/tridentd/emitter/kafka"
	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/txstate/kafkajournal"
	"github.com/tridentd/tridentd/window"
)

// migrate stops the service and migrates its store. Its warnings must have the given parts, or be absent if there are none.
func (s *service) migrate(o admin.MigrateOptions, parts ...string) {
	s.t.Helper()
	s.stop()
	time.Sleep(time.Second) // the replaced store is named after the time
	m := must(admin.Migrate(s.t.Context(), admin.Target{Pipeline: s.pipeline(), DataDir: s.dir}, o))
	warnings := strings.Join(m.Warnings, "\n")
	if parts == nil {
		expect(s.t, "warnings", warnings, "")
	}
	for _, part := range parts {
		if !strings.Contains(warnings, part) {
			s.t.Errorf("%q is missing in the warnings:\n%s", part, warnings)
		}
	}
}

var rebuildDeadlines = admin.MigrateOptions{Rebuild: []string{"deadlines"}}

// firedAndPending returns a service in which the timer of device a has fired, and that of b has not.
func firedAndPending(t *testing.T, out *alerts, deadline *time.Duration) *service {
	var in topic
	s := newService(t, func() *engine.Pipeline {
		p := engine.New("test")
		engine.To(silentInBatchTime(in.stream(p, "pings"), *deadline), "alerts", out)
		return p
	})
	in.send(0, "a", time.Now())
	time.Sleep(*deadline + time.Minute)
	in.send(0, "b", time.Now())
	time.Sleep(time.Second)
	return s
}

// The deadline changes without a new version, so only the fill shows it.
func TestARebuildThatChangesTimersNeedsADecision(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		deadline := timeout
		s := firedAndPending(t, new(alerts), &deadline)
		s.migrate(rebuildDeadlines)
		deadline = time.Hour
		time.Sleep(time.Second) // the savepoint is named after the time
		_, err := admin.Migrate(t.Context(), admin.Target{Pipeline: s.pipeline(), DataDir: s.dir}, rebuildDeadlines)
		for _, part := range []string{"sink alerts may miss the results of any timers", "MigrateOptions.AcceptLoss alerts"} {
			if err == nil || !strings.Contains(err.Error(), part) {
				t.Errorf("want a refusal with %q, got: %v", part, err)
			}
		}
		s.migrate(admin.MigrateOptions{Rebuild: []string{"deadlines"}, AcceptLoss: []string{"alerts"}}, "may get results twice")
	})
}

func TestAFillFromInputFiresNoTimerAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var out alerts
		s := firedAndPending(t, &out, new(timeout))
		s.stop()
		db := must(pebblestate.Open(t.Context(), pebblestate.Options{Dir: filepath.Join(s.dir, "test"), Pipeline: "test"}))
		_, last := db.Ledger()
		must(0, db.TrimLedger(t.Context(), last))
		must(0, db.Close())
		s.migrate(admin.MigrateOptions{RebuildAll: true, FromInput: true}, "keeps its stored values and timers")
		s.start()
		time.Sleep(2 * timeout)
		expect(t, "alerts", out.devices(t), []string{"a", "b"})
		s.verify()
	})
}

func TestAFirstUpdaterIsWarnedOfPastRestarts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var f fleet
		f.pingHealthy()
		s := newService(t, func() *engine.Pipeline {
			p := engine.New("test", engine.WithBatching(engine.Batching{MaxRecords: 10}))
			engine.To(engine.Map(f.in.stream(p, "pings"), deviceOf), "copy", &f.copy)
			return p
		})
		time.Sleep(time.Second)
		s.stop()
		f.passDeadlines()
		s.edit(s.pipeline)
		s.pipeline = f.pipeline
		s.migrate(admin.MigrateOptions{Backfill: []string{"deadlines"}}, "at 1 past restart (2000-01-01T00:05", "StartEmpty")
	})
}

func TestAFillReportsRowsThatBeginOrCeaseToWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var in, versions topic
		var out alerts
		var inTimeOrder, looksUp bool
		in.send(0, "a", time.Now())
		s := newService(t, func() *engine.Pipeline {
			p := engine.New("test")
			owners := ownersIn(p, &versions)
			pings := engine.GroupBy(in.stream(p, "pings").EventTime(timeOf, time.Hour), deviceOf, "device")
			echo := func(k *keyed, p ping) error { return reportSilence(k, p.At) }
			var devices engine.Stream[string]
			if inTimeOrder {
				_, devices = engine.UpdateInTimeOrder(pings, "deadlines", echo)
			} else {
				_, devices = engine.UpdateByKey(pings, "deadlines", echo)
			}
			if looksUp {
				devices = engine.LookupAsOf(devices, owners, "owned", strings.Clone, func(d string, _ *ping) string { return d })
			}
			engine.To(devices, "alerts", &out)
			return p
		})
		time.Sleep(time.Second)
		sinks := []string{"alerts"}
		rebuild := admin.MigrateOptions{Rebuild: []string{"deadlines"}, AcceptLoss: sinks}
		inTimeOrder = true
		s.migrate(rebuild, "deadlines holds back 1 row", "sink alerts may get their results a second time")
		inTimeOrder = false
		s.migrate(rebuild, "has released 1 row", "sink alerts will not get")
		looksUp = true
		s.migrate(admin.MigrateOptions{Backfill: []string{"owned"}, AcceptLoss: sinks}, "owned holds back 1 row")
	})
}

// countInWindows sends the devices of each closed window to a sink.
func countInWindows(p *engine.Pipeline, in *topic, out *alerts) {
	pings := in.stream(p, "pings").EventTime(timeOf, 0)
	grouped := engine.GroupByWindow(pings, window.Tumbling(timeout), deviceOf, "device")
	closed := engine.Closed[int64](engine.Aggregate(grouped, "counts", agg.Count[ping]("n")))
	engine.To(engine.Map(closed, func(r engine.Result[string, int64]) string { return r.Key }), "alerts", out)
}

func TestAnEmptyStartClosesNoBegunWindow(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var in topic
		var out alerts
		s := newService(t, func() *engine.Pipeline {
			p := engine.New("test")
			countInWindows(p, &in, &out)
			return p
		})
		in.send(0, "begun", time.Now())
		time.Sleep(time.Second)
		s.migrate(admin.MigrateOptions{StartEmpty: []string{"counts"}}, "emits no final results")
		s.start()
		for _, device := range []string{"begun", "whole", "open"} {
			in.send(0, device, time.Now())
			time.Sleep(timeout)
		}
		expect(t, "windows", out.devices(t), []string{"whole"})
		s.verify()
	})
}

func TestAClusterClosesNoBegunWindow(t *testing.T) {
	t.Parallel()
	broker := must(kfake.NewCluster(kfake.NumBrokers(1)))
	t.Cleanup(broker.Close)
	var in topic
	var out alerts
	savepoints := engine.WithSavepoints(engine.Savepoints{To: t.TempDir()})
	run := func(options ...engine.PipelineOption) {
		journal := kafkajournal.New(kafka.Config{Brokers: broker.ListenAddrs(), Timeout: time.Minute})
		options = append(options, savepoints, engine.WithLedger(engine.Ledger{In: journal}), engine.WithCluster(engine.Cluster{Slots: 2}))
		p := engine.New("test", options...)
		countInWindows(p, &in, &out)
		must(0, engine.Run(t.Context(), p, engine.Options{DataDir: t.TempDir(), UntilCaughtUp: true}))
	}
	old := time.Now().Add(-time.Hour)
	in.pingTen(old)
	run()
	run(engine.WithMigration(engine.Migration{Name: "again", StartEmpty: []string{"counts"}}))
	in.pingTen(old)
	in.send(0, "whole", old.Add(timeout))
	for partition := range 2 {
		in.send(partition, "open", old.Add(2*timeout))
	}
	run()
	expect(t, "windows", out.devices(t), []string{"whole"})
}
