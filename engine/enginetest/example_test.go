package enginetest_test

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/tridentd/tridentd/agg"
	"github.com/tridentd/tridentd/codec"
	"github.com/tridentd/tridentd/emitter/file"
	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/engine/enginetest"
)

// Each Input is one batch. It replaces the records of the source, so the file does not have to exist.
func Example() {
	t := new(exampleT) // in a test, use its *testing.T
	defer t.finish()

	p := engine.New("words")
	lines := engine.From(p, "lines", file.Paths("lines.txt"), codec.String())
	words := engine.FlatMap(lines, strings.Fields)
	byWord := engine.GroupBy(words, func(w string) string { return w }, "word")
	engine.Aggregate(byWord, "counts", agg.Count[string]("n"))

	result := enginetest.Run(t, p,
		enginetest.Input{"lines": {"to be", "or"}},
		enginetest.Input{"lines": {"not to be"}},
	)
	fmt.Println("after batch 1:", enginetest.State[string, int64](result.At(1), "counts"))
	fmt.Println("at the end:", enginetest.State[string, int64](result, "counts"))
	// Output:
	// after batch 1: map[be:1 or:1 to:1]
	// at the end: map[be:2 not:1 or:1 to:2]
}

// exampleT is needed only because an example has no *testing.T.
type exampleT struct {
	testing.TB
	cleanups []func()
}

func (*exampleT) Helper()                  {}
func (*exampleT) Context() context.Context { return context.Background() }
func (*exampleT) Fatal(args ...any)        { panic(fmt.Sprint(args...)) }
func (*exampleT) Logf(string, ...any)      {}
func (t *exampleT) Cleanup(f func())       { t.cleanups = append(t.cleanups, f) }

func (t *exampleT) finish() {
	for _, cleanup := range slices.Backward(t.cleanups) {
		cleanup()
	}
}
