//go:build unix && !race && !invariants

package executor

import (
	"runtime"
	"syscall"
	"testing"
	"time"
)

func cpuTime(b *testing.B) time.Duration {
	var u syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &u); err != nil {
		b.Fatal(err)
	}
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}

// BenchmarkManyWindows reports how many times the CPU a small batch takes if it leaves many windows alone.
func BenchmarkManyWindows(b *testing.B) {
	const batches = 300
	for _, load := range windowLoads {
		b.Run(load.name, func(b *testing.B) {
			sides := [...]func(){load.few.start(b), load.many.start(b)}
			var took [len(sides)]time.Duration
			runtime.GC()
			for b.Loop() {
				for i, runBatch := range sides {
					before := cpuTime(b)
					for range batches {
						runBatch()
					}
					took[i] += cpuTime(b) - before
				}
			}
			b.ReportMetric(float64(took[0].Microseconds())/float64(b.N*batches), "cpu-µs/batch")
			b.ReportMetric(float64(took[1])/float64(took[0]), "times")
		})
	}
}
