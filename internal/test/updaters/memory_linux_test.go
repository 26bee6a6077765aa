// The race detector multiplies the memory of a process.

//go:build !race

package updaters

import (
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"strings"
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

func staysWithinTheLimit(t *testing.T, input func(*engine.Pipeline) engine.Grouped[int64, int64]) {
	t.Run("arrival", func(t *testing.T) { checkPeak(t, engine.UpdateByKey, input) })
	t.Run("time", func(t *testing.T) { checkPeak(t, engine.UpdateInTimeOrder, input) })
}

// checkPeak sets a timer for each record, and then fires them all in one batch. It runs in a new process.
func checkPeak(t *testing.T, update declareFunc[int64], input func(*engine.Pipeline) engine.Grouped[int64, int64]) {
	if ranInChild(t) {
		return
	}
	var fired atomic.Int64
	p := engine.New("test")
	_, results := update(input(p), "x", func(k *ticker, n int64) error {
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

// ranInChild runs the test in a new process under the memory limit. It returns false in that process.
func ranInChild(t *testing.T) bool {
	if *isChild {
		return false
	}
	child := exec.CommandContext(t.Context(), must(os.Executable()),
		"-test.v", "-test.run=^"+t.Name()+"$", "-child", fmt.Sprint("-timers=", *timerCount))
	child.Env = append(os.Environ(), "GOGC=100", fmt.Sprint("GOMEMLIMIT=", memoryLimit))
	out, err := child.CombinedOutput()
	t.Logf("%s", out)
	if err != nil {
		t.Fatal(err)
	}
	return true
}

func TestMemoryOfAHugeMap(t *testing.T) {
	if !testenv.Full() {
		t.Skip("single calls fill and clear a map of twice the memory limit")
	}
	if ranInChild(t) {
		return
	}
	const valueBytes = 512
	const entries = 2 * memoryLimit / valueBytes
	p := engine.New("test", engine.WithBatching(engine.Batching{MaxRecords: 1}))
	table, results := engine.UpdateByKey(oneKey(numberStream(p, 3)), "x", func(k *engine.Keyed[bool, int, int], n int64) error {
		m := mapA.Of(k)
		switch n {
		case 0:
			for i := range int64(entries) {
				m.Set(i, strings.Repeat("x", valueBytes))
			}
		case 1:
			m.Clear()
			return errors.New("unlucky")
		default:
			found := 0
			for range m.Backward() {
				found++
			}
			k.Set(found)
		}
		return nil
	})
	table.Maps(mapA)
	results.OnBadRecord(engine.Skip)
	dir := t.TempDir()
	must(0, startError(t, p, dir))
	expect(t, "entries", printed(t, p, dir, "x"), fmt.Sprint("key,value true,", entries))
	peak := must(testenv.PeakMemory())
	t.Logf("peak %d MiB", peak>>20)
	if peak > memoryLimit*3/2 {
		t.Error("the peak exceeds 1.5 times the limit")
	}
}
