package arrival

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/operate/datadir"
	"github.com/tridentd/tridentd/internal/server"
	"github.com/tridentd/tridentd/spec"
	"github.com/tridentd/tridentd/state"
)

// job runs a pipeline in SQL on files. In a bubble, the clock starts at 2000-01-01T00:00:00Z.
type job struct {
	t    *testing.T
	dir  string
	text string
}

func newJob(t *testing.T, text string) *job {
	return &job{t: t, dir: t.TempDir(), text: "SET pipeline = 'p';\n" + text}
}

// fileTable declares a source that reads the file NAME.csv, with the columns k and at.
func fileTable(name, timeType, options string) string {
	return fmt.Sprintf("CREATE TABLE %s (k text, at %s) WITH (connector = 'file', paths = '%[1]s.csv', format = 'csv', "+
		"event_time = 'at', lateness = '0s'%[3]s);\n", name, timeType, options)
}

func (j *job) add(table string, rows ...string) {
	file := must(os.OpenFile(filepath.Join(j.dir, table+".csv"), os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o600))
	text := strings.Join(rows, "\n") + "\n"
	if must(file.Stat()).Size() == 0 {
		text = "k,at\n" + text
	}
	must(file.WriteString(text))
	must(0, file.Close())
}

func (j *job) target() *datadir.Target {
	pl := must(must(spec.Parse("p.sql", []byte(j.text), spec.Options{Dir: j.dir})).Plan())
	return &datadir.Target{Plan: pl, Dir: filepath.Join(j.dir, "p")}
}

func (j *job) try(drain bool) error {
	return engine.Run(j.t.Context(), engine.Wrap(j.target().Plan), engine.Options{DataDir: j.dir, UntilCaughtUp: true, Drain: drain})
}

func (j *job) run()   { must(0, j.try(false)) }
func (j *job) drain() { must(0, j.try(true)) }

// serve keeps the pipeline running until meanwhile returns.
func (j *job) serve(meanwhile func()) {
	h := must(engine.Start(j.t.Context(), engine.Wrap(j.target().Plan), engine.Options{DataDir: j.dir}))
	meanwhile()
	h.Drain()
	must(0, h.Wait())
}

// output returns the number of rows in the sink that writes to the directory out.
func (j *job) output() (rows int) {
	for _, file := range must(filepath.Glob(filepath.Join(j.dir, "out", "*.jsonl"))) {
		rows += strings.Count(string(must(os.ReadFile(file))), "\n")
	}
	return rows
}

// rowCounter is a server.RowWriter.
type rowCounter int

func (*rowCounter) Begin(batch.Txid, []state.Column) error { return nil }

func (n *rowCounter) Row([]value.Value) error {
	*n++
	return nil
}

func (j *job) rowsOf(view string) int {
	var n rowCounter
	must(0, datadir.Query(j.t.Context(), j.target(), view, nil, &n))
	return int(n)
}

// waiting returns what status says about the results that wait.
func (j *job) waiting() (text string) {
	for _, w := range must(datadir.ReadWaits(j.t.Context(), j.target())).Waits {
		text += w.Message + "\n"
	}
	return text
}

func expectText(t *testing.T, what, got, want string) {
	t.Helper()
	if !strings.Contains(got, want) {
		t.Errorf("%s: got %q, want it to contain %q", what, got, want)
	}
}

// watermark returns the highest watermark of the last batch.
func (j *job) watermark() (highest time.Time) {
	must(0, datadir.Ledger(j.t.Context(), j.target().Dir, 1, 0, func(e server.LedgerEntry) error {
		for _, w := range e.Watermarks {
			if w.Time.After(highest) {
				highest = *w.Time
			}
		}
		return nil
	}))
	return highest
}

const (
	toFiles = "CREATE TABLE result WITH (connector = 'file', dir = 'out') AS "
	hourly  = "SELECT window_start, count(*) AS n FROM a, tumble(at, interval '1 hour') GROUP BY 1"
)
