// The race detector multiplies the memory of a process.

//go:build !race

package updaters

import (
	"flag"
	"fmt"
	"os"
	"os/exec"
	"sync/atomic"
	"testing"
	"time"

	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/internal/test/testenv"
)

var (
	timerCount = flag.Int64("timers", 10_000_000, "the number of timers in the tests of memory")
	isChild    = flag.Bool("child", false, "a test has started this process to measure its memory")
)

const memoryLimit = 256 << 20

func TestMemoryOfManyKeys(t *testing.T) {
	if !testenv.Full() {
		t.Skip("it sets ten million timers")
	}
	staysWithinTheLimit(t, func(p *engine.Pipeline) engine.Grouped[int64, int64] { return numbers(p, *timerCount) })
}

func TestMemoryOfAHotKey(t *testing.T) {
	if !testenv.Full() {
		t.Skip("one key gets ten million records and timers in one batch")
	}
	staysWithinTheLimit(t, func(p *engine.Pipeline) engine.Grouped[int64, int64] {
		// All come from one source record, so that no limit on batches can divide them. Each holds what one call emits
		// in memory, so there are two steps.
		const step = 1000
		starts := engine.Each(numberStream(p, 1), func(_ *engine.Batch, _ int64, emit func(int64)) {
			for n := int64(0); n < *timerCount; n += step {
				emit(n)
			}
		})
		many := engine.Each(starts, func(_ *engine.Batch, start int64, emit func(int64)) {
			for n := start; n < min(start+step, *timerCount); n++ {
				emit(n)
			}
		})
		return engine.GroupBy(many, func(int64) int64 { return 0 })
	})
}

// staysWithinTheLimit sets a timer for each record, and then fires them all in one batch. It runs in a new process.
func staysWithinTheLimit(t *testing.T, input func(*engine.Pipeline) engine.Grouped[int64, int64]) {
	if !*isChild {
		child := exec.CommandContext(t.Context(), must(os.Executable()),
			"-test.v", "-test.run=^"+t.Name()+"$", "-child", fmt.Sprint("-timers=", *timerCount))
		child.Env = append(os.Environ(), "GOGC=100", fmt.Sprint("GOMEMLIMIT=", memoryLimit))
		out, err := child.CombinedOutput()
		t.Logf("%s", out)
		if err != nil {
			t.Fatal(err)
		}
		return
	}
	var fired atomic.Int64
	p := engine.New("test")
	_, results := engine.UpdateByKey(input(p), "x", func(k *ticker, n int64) error {
		sum, _ := k.Value()
		k.Set(sum + n)
		k.SetTimer(origin.Add(time.Duration(n+1) * time.Millisecond))
		return nil
	}, engine.OnTimer(func(k *ticker, _ time.Time) error {
		k.Delete()
		k.Emit(k.Key())
		return nil
	}))
	results.Peek(func(*engine.Batch, int64) { fired.Add(1) })
	dir := t.TempDir()
	for _, drain := range []bool{false, true} {
		began := time.Now()
		h := must(engine.Start(t.Context(), p, engine.Options{DataDir: dir, UntilCaughtUp: true, Drain: drain}))
		must(0, h.Wait())
		peak := must(testenv.PeakMemory())
		t.Logf("drain %t: txid %d after %s, peak %d MiB", drain, h.Status().Txid, time.Since(began), peak>>20)
		if peak > memoryLimit*3/2 {
			t.Error("the peak exceeds 1.5 times the limit")
		}
	}
	expect(t, "fired timers", fired.Load(), *timerCount)
}
