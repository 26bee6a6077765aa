//go:build realzk || realsql

package outage

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/server"
	"github.com/tridentd/tridentd/state"
)

// keepWriting calls write several times a second, until stop is called or the test ends.
func keepWriting(t *testing.T, write func(context.Context)) (stop func()) {
	ctx, cancel := context.WithCancel(t.Context())
	var writing sync.WaitGroup
	writing.Go(func() {
		for ; ctx.Err() == nil; time.Sleep(pollInterval) {
			write(ctx)
		}
	})
	stop = func() {
		cancel()
		writing.Wait()
	}
	t.Cleanup(stop)
	return stop
}

// numbers is a growing file with the lines 1, 2, 3 and so on. It is the input of pipelines whose source does not fail.
type numbers struct {
	path string
	last atomic.Int64
	stop func()
}

func newNumbers(t *testing.T) *numbers {
	n := &numbers{path: filepath.Join(t.TempDir(), "numbers")}
	f, err := os.Create(n.path)
	must(t, err)
	t.Cleanup(func() { f.Close() })
	n.stop = keepWriting(t, func(context.Context) {
		_, err := fmt.Fprintln(f, n.last.Add(1))
		if err != nil {
			t.Error(err)
		}
	})
	return n
}

// pipeline writes the file of a pipeline whose state seen counts how often each line occurs.
func (n *numbers) pipeline(t *testing.T, name, settings string) string {
	return writePipeline(t, name+".yaml", fmt.Sprintf(`pipeline: %s
%s
sources:
  numbers: {file: {paths: [%q]}, decode: string}
streams:
  seen:
    from: numbers
    steps:
      - group_by: [value]
      - aggregate: {n: count()}
`, name, settings, n.path))
}

// seenOnce is the number of lines in the state seen, or -1 if any was counted twice.
const seenOnce = "SELECT CASE WHEN max(n) > 1 THEN -1 ELSE count(*) END FROM seen"

func writePipeline(t *testing.T, name, text string) string {
	path := filepath.Join(t.TempDir(), name)
	must(t, os.WriteFile(path, []byte(text), 0o600))
	return path
}

// gauge reads a number that shows how far a use has advanced.
type gauge func(context.Context) (int64, error)

func (g gauge) exceeds(bound int64) check {
	return func(ctx context.Context) error {
		got, err := g(ctx)
		if err == nil && got <= bound {
			return fmt.Errorf("got %d, want more than %d", got, bound)
		}
		return err
	}
}

func (g gauge) equals(want int64) check {
	return func(ctx context.Context) error {
		got, err := g(ctx)
		if err == nil && got != want {
			return fmt.Errorf("got %d, want %d", got, want)
		}
		return err
	}
}

// gauge runs a query for one integer in the process.
func (p *process) gauge(query string) gauge {
	return func(ctx context.Context) (int64, error) {
		var result lastValue
		err := p.call(func(c *server.Client) error { return c.SQL(ctx, server.SQLQuery{Text: query}, &result) })
		if err != nil {
			return 0, err
		}
		return strconv.ParseInt(result.text, 10, 64)
	}
}

// lastValue is a server.RowWriter that keeps the first value of the last row.
type lastValue struct{ text string }

func (*lastValue) Begin(batch.Txid, []state.Column) error { return nil }

func (l *lastValue) Row(values []value.Value) error {
	l.text = strings.Trim(string(value.AppendJSON(nil, values[0])), `"`)
	return nil
}

// logs returns a check that the process has logged a text.
func (p *process) logs(text string) check {
	return func(context.Context) error {
		if !strings.Contains(p.Output(), text) {
			return fmt.Errorf("%s has not logged %q", p.pipeline, text)
		}
		return nil
	}
}
