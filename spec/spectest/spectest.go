// Package spectest runs the tests of YAML pipelines on fixed records and batches, without servers, a real clock or
// sleeps. Tests use the real engine with an in-memory store, so a passing test shows what a run over these batches
// commits.
//
//	func TestFlights(t *testing.T) { spectest.Run(t, "flights.yaml") }
//
// The command `tridentd test` does the same without Go. See docs/reference/testing.md for the test format.
package spectest

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/tridentd/tridentd/spec"
)

// Options enable additional checks for a test.
type Options struct {
	// Deterministic also reruns the batches as enginetest.Deterministic does: with different numbers of processors and
	// in-flight batches, and with a crash at every point. It changes GOMAXPROCS while it runs.
	Deterministic bool
	// Backlog also reruns the records as enginetest.Backlog does: one by one, as one batch, with each source ahead of
	// the others, and in random batches. A test that expects late rows or an error gets a note instead.
	Backlog bool
}

// Outcome is the result of a test.
type Outcome struct {
	Test *spec.Test
	// Failures lists the unmet expectations with their locations, in batch order. It is empty if the test passed.
	Failures []string
	Batches  int // that committed
	Records  int64
	Took     time.Duration
	// Notes names the requested checks that do not apply to the test, with the reasons.
	Notes []string
}

// Run runs each test of a pipeline file as a subtest. It reads the file with the given options.
func Run(t *testing.T, path string, opts ...spec.Options) {
	t.Helper()
	var o spec.Options
	if len(opts) > 0 {
		o = opts[0]
	}
	p, tests, err := spec.LoadTests(path, o)
	if err != nil {
		t.Fatal(err)
	}
	if len(tests) == 0 {
		t.Fatalf("%s has no tests", path)
	}
	for _, test := range tests {
		t.Run(test.Name, func(t *testing.T) {
			out, err := RunTest(t.Context(), p, test, Options{Deterministic: true})
			if err != nil {
				t.Fatal(err)
			}
			for _, f := range out.Failures {
				t.Error(f)
			}
		})
	}
}

// RunTest runs one test. The error has type spec.Problem if the test itself is invalid, for example if it names an
// unknown source or omits a row's key.
func RunTest(ctx context.Context, p *spec.Pipeline, test *spec.Test, o Options) (*Outcome, error) {
	began := time.Now()
	r, err := newRun(p, test)
	if err != nil {
		return nil, err
	}
	out := &Outcome{Test: test}
	if err := r.run(ctx, out); err != nil {
		return nil, err
	}
	if o.Deterministic && len(out.Failures) == 0 && !r.fails {
		differences, err := r.verify(ctx)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", test.Place, err)
		}
		for _, d := range differences {
			out.Failures = append(out.Failures, "not deterministic: "+strings.TrimSpace(d))
		}
	}
	if o.Backlog && len(out.Failures) == 0 {
		if err := r.checkBacklog(ctx, out); err != nil {
			return nil, err
		}
	}
	out.Took = time.Since(began)
	return out, nil
}
