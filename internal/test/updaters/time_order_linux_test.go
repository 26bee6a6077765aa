package updaters

import (
	"fmt"
	"runtime"
	"syscall"
	"testing"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/codec"
	"github.com/tridentd/tridentd/emitter/gen"
	"github.com/tridentd/tridentd/engine"
)

// BenchmarkTimeOrder compares the CPU time of a job in time order with that of the same job in the order of arrival.
func BenchmarkTimeOrder(b *testing.B) {
	for _, keys := range []struct {
		name string
		of   func(n int64) int64
	}{
		{"one", func(int64) int64 { return 0 }},
		{"1000", func(n int64) int64 { return n % 1000 }},
		{"100000", func(n int64) int64 { return n % 100_000 }},
		{"short-lived", func(n int64) int64 { return n / 2 }},
	} {
		for _, records := range []int64{250_000, 1_000_000} {
			b.Run(fmt.Sprintf("keys=%s/records=%d", keys.name, records), func(b *testing.B) {
				var byArrival, byTime time.Duration
				for b.Loop() {
					byArrival += cpuOf(b, watchdog(engine.UpdateByKey, records, keys.of))
					byTime += cpuOf(b, watchdog(engine.UpdateInTimeOrder, records, keys.of))
				}
				b.ReportMetric(float64(byTime)/float64(records)/float64(b.N), "cpu-ns/record")
				b.ReportMetric(float64(byTime)/float64(byArrival), "times-arrival")
			})
		}
	}
}

type ping struct{ Device, Millis int64 }

// watchdog gives each key a deadline, which each of its records moves. Four partitions have 1,000 records per second.
func watchdog(update declareFunc[ping], records int64, keyOf func(int64) int64) *engine.Pipeline {
	const partitions = 4
	write := func(_ *batch.Rand, partition int32, offset int64, r *batch.Record) {
		n := offset*partitions + int64(partition)
		r.Value = fmt.Appendf(r.Value, `{"device":%d,"millis":%d}`, keyOf(n), n)
	}
	source := gen.New(gen.Config{Count: records, Partitions: partitions, MaxBytes: 50, Make: write})
	p := engine.New("test", engine.WithBatching(engine.Batching{MaxRecords: 10_000}))
	pings := engine.From(p, "in", source, codec.JSON[ping]()).
		EventTime(func(v ping) time.Time { return origin.Add(time.Duration(v.Millis) * time.Millisecond) }, time.Second)
	update(engine.GroupBy(pings, func(v ping) int64 { return v.Device }), "x", func(k *ticker, _ ping) error {
		if previous, ok := k.Value(); ok {
			k.CancelTimer(time.UnixMilli(previous))
		}
		deadline := k.Time().Add(2 * time.Minute)
		k.Set(deadline.UnixMilli())
		k.SetTimer(deadline)
		return nil
	}, engine.OnTimer(func(k *ticker, _ time.Time) error {
		k.Delete()
		return nil
	}))
	return p
}

// declareFunc is UpdateByKey or UpdateInTimeOrder.
type declareFunc[T any] func(
	engine.Grouped[int64, T], string, func(*ticker, T) error, ...engine.TimerHandler[int64, int64, int64],
) (engine.Table[int64, int64], engine.Stream[int64])

func cpuOf(b *testing.B, p *engine.Pipeline) time.Duration {
	used := func() time.Duration {
		var u syscall.Rusage
		must(0, syscall.Getrusage(syscall.RUSAGE_SELF, &u))
		return time.Duration(u.Utime.Nano() + u.Stime.Nano())
	}
	runtime.GC()
	before := used()
	must(0, engine.Run(b.Context(), p, engine.Options{DataDir: b.TempDir(), UntilCaughtUp: true, Drain: true}))
	return used() - before
}
