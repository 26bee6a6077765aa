// The race detector multiplies the memory of a process.

//go:build !race

package calling

import (
	"flag"
	"fmt"
	"os"
	"os/exec"
	"testing"

	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/internal/test/testenv"
)

var isChild = flag.Bool("child", false, "a test has started this process to measure its memory")

func TestMemoryOfLargeAnswers(t *testing.T) {
	if !testenv.Full() {
		t.Skip("one batch gets 512 MiB of answers")
	}
	const limit, keys, answerBytes = 256 << 20, 64 << 10, 8 << 10
	if !*isChild {
		child := exec.CommandContext(t.Context(), must(os.Executable()), "-test.v", "-test.run=^"+t.Name()+"$", "-child")
		child.Env = append(os.Environ(), "GOGC=100", fmt.Sprint("GOMEMLIMIT=", limit))
		out, err := child.CombinedOutput()
		t.Logf("%s", out)
		expect(t, "result", err, nil)
		return
	}
	build := func(ask askFunc) *engine.Pipeline {
		p := engine.New("test")
		many := engine.Each(numbers(p, 2), func(_ *engine.Batch, first int64, emit func(int64)) {
			for n := first; n < keys; n += 2 {
				emit(n)
			}
		})
		keep(engine.Call(many, "risk", itself, ask, score), "serials")
		return p
	}
	dir := t.TempDir()
	s := &service{padding: answerBytes}
	must(0, engine.Run(t.Context(), build(s.ask), engine.Options{DataDir: dir, UntilCaughtUp: true}))
	verify(t, build(stopped), dir)
	expect(t, "rows", len(run(t, build(stopped), in(dir), "serials")), keys)
	peak := must(testenv.PeakMemory())
	t.Logf("peak %d MiB", peak>>20)
	if peak > limit*3/2 {
		t.Error("the peak exceeds 1.5 times the limit")
	}
}
