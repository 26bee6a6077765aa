package engine_test

import (
	"fmt"
	"os"
	osexec "os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/tridentd/tridentd/agg"
	"github.com/tridentd/tridentd/codec"
	"github.com/tridentd/tridentd/emitter/file"
	"github.com/tridentd/tridentd/engine"
)

// A function that ends its goroutine ends the process, in whichever goroutine it runs: its batch neither hangs nor commits without its rows.
func TestFunctionEndsItsGoroutine(t *testing.T) {
	const whereVar, dirVar = "TRIDENTD_TEST_GOEXIT", "TRIDENTD_TEST_GOEXIT_DIR"
	if where := os.Getenv(whereVar); where != "" {
		endGoroutine(t, where, os.Getenv(dirVar))
		return
	}
	t.Parallel()
	for _, where := range []string{"source, first", "source, last", "stage, first", "stage, last"} {
		t.Run(where, func(t *testing.T) {
			cmd := osexec.CommandContext(t.Context(), os.Args[0], "-test.run=^TestFunctionEndsItsGoroutine$", "-test.timeout=1m")
			cmd.Env = append(os.Environ(), whereVar+"="+where, dirVar+"="+t.TempDir())
			if out, err := cmd.CombinedOutput(); err == nil || !strings.Contains(string(out), "a function of the pipeline has ended its goroutine") {
				t.Errorf("%v\n%s", err, out)
			}
		})
	}
}

// endGoroutine has two goroutines meet in a function, and ends that which came first or last.
func endGoroutine(t *testing.T, where, dir string) {
	var paths []string
	for _, name := range []string{"a", "b"} {
		var lines []byte
		for i := range 100 {
			lines = fmt.Appendln(lines, name, i)
		}
		paths = append(paths, filepath.Join(dir, name))
		if err := os.WriteFile(paths[len(paths)-1], lines, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	var calls atomic.Int64
	met := make(chan struct{})
	pass := func(place, s string) string {
		if !strings.HasPrefix(where, place) {
			return s
		}
		n := calls.Add(1)
		if n == 2 {
			close(met)
		}
		<-met
		if n == 1 && where == place+", first" || n == 2 && where == place+", last" {
			runtime.Goexit()
		}
		return s
	}
	p := engine.New("test")
	lines := engine.Map(engine.From(p, "lines", file.Paths(paths...), codec.String()), func(s string) string { return pass("source", s) })
	totals := engine.BatchAggregate[int64](engine.GroupBy(lines, func(s string) string { return s }, "line"), "totals", agg.Count[string]("n"))
	countWords(engine.Map(totals, func(t engine.Total[string, int64]) string { return pass("stage", t.Key) }), "counts")
	t.Log(engine.Run(t.Context(), p, engine.Options{DataDir: filepath.Join(dir, "data"), UntilCaughtUp: true, Procs: 2}))
}
