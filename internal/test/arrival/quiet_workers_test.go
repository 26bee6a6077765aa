package arrival

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kfake"

	"github.com/tridentd/tridentd/emitter/kafka"
	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/internal/base/delay"
	"github.com/tridentd/tridentd/internal/test/testenv"
	"github.com/tridentd/tridentd/txstate/kafkajournal"
)

// await waits for a condition, outside a synctest bubble.
func await(t *testing.T, what string, holds func() bool) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
	defer cancel()
	for !holds() {
		if err := delay.Sleep(ctx, 10*time.Millisecond); err != nil {
			t.Fatalf("waiting for %s: %v", what, err)
		}
	}
}

// startTwoWorkers returns the master of a cluster in which each worker has a slot.
func startTwoWorkers(t *testing.T, declare func(*engine.Pipeline)) *engine.Handle {
	broker := must(kfake.NewCluster(kfake.NumBrokers(1)))
	t.Cleanup(broker.Close)
	workers := map[string]*engine.Handle{}
	for _, name := range []string{"first", "second"} {
		journal := kafkajournal.New(kafka.Config{Brokers: broker.ListenAddrs(), Timeout: time.Minute})
		p := engine.New("test", engine.WithLedger(engine.Ledger{In: journal}), engine.WithCluster(engine.Cluster{Slots: 2}),
			engine.WithBatching(engine.Batching{MaxRecords: 2}))
		declare(p)
		h := must(engine.Start(t.Context(), p, engine.Options{DataDir: t.TempDir(), Worker: name}))
		t.Cleanup(func() { <-h.Done() })
		workers[name] = h
	}
	var master *engine.Handle
	await(t, "a slot on each worker", func() bool {
		c := workers["first"].Cluster()
		master = workers[c.Master]
		isPending := func(s engine.SlotStatus) bool { return s.Phase != "ready" }
		return master != nil && !slices.ContainsFunc(c.Slots, isPending) && c.Slots[0].Worker != c.Slots[1].Worker
	})
	return master
}

// pingTen sends pings of enough devices to reach both slots, and returns their names.
func (l *topic) pingTen(at time.Time) (devices []string) {
	for i := range 10 {
		devices = append(devices, fmt.Sprint("device ", i))
		l.send(0, devices[i], at)
	}
	return devices
}

func TestAnIdleSourceAdvancesOnTwoWorkers(t *testing.T) {
	t.Parallel()
	var in topic
	var out alerts
	startTwoWorkers(t, func(p *engine.Pipeline) {
		pings := in.stream(p, "pings").EventTime(timeOf, 0, engine.IdleAfter(time.Second), engine.AdvanceWhenIdle())
		silentInEventTime(pings, &out)
	})
	old := time.Now().Add(-time.Hour)
	devices := in.pingTen(old)
	in.send(0, "last", old.Add(timeout-time.Millisecond))
	await(t, "the alerts", func() bool { return len(out.devices(t)) >= len(devices) })
	expect(t, "alerts", out.devices(t), devices)
}

func TestTimersWaitForTheBacklogOnTwoWorkers(t *testing.T) {
	if !testenv.Full() {
		t.Skipf("it waits for a deadline in real time; set %s=1", testenv.FullVar)
	}
	t.Parallel()
	var in topic
	var out, read alerts
	master := startTwoWorkers(t, func(p *engine.Pipeline) {
		pings := in.stream(p, "pings")
		onPing := func(k *keyed, p ping) error { return setDeadline(k, p.At) }
		grouped := engine.GroupBy(pings, deviceOf, "device")
		_, silent := engine.UpdateByKey(grouped, "deadlines", onPing, engine.OnTimerByBatch(reportSilence))
		engine.To(silent, "alerts", &out)
		engine.To(engine.Map(pings, deviceOf), "read", &read)
	})
	deadline := time.Now().Add(10 * time.Second)
	in.send(0, "broken", deadline)
	healthy := in.pingTen(deadline)
	await(t, "the first pings", func() bool { return len(read.devices(t)) > len(healthy) })
	master.Pause()
	await(t, "the deadline", func() bool { return time.Now().After(deadline) })
	in.pingTen(deadline.Add(time.Hour))
	master.Resume()
	await(t, "an alert", func() bool { return len(out.devices(t)) > 0 })
	expect(t, "alerts", out.devices(t), []string{"broken"})
}
