package daemon_test

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/tridentd/tridentd/daemon"
	"github.com/tridentd/tridentd/internal/test/e2e"
	"github.com/tridentd/tridentd/internal/test/testenv"
)

var fewViews = flag.Int("views", 10, "how many views the smaller pipelines of BenchmarkViews have")

// viewShape is a pipeline of any number of views. Its query has BELOW for the previous view, and INDEX for a number.
type viewShape struct {
	name, query string
	plain       bool // only the last view is materialized
}

const (
	chainedView = "SELECT id, sum(n)::int AS n FROM BELOW GROUP BY id"
	diamondView = "SELECT id, greatest(a.n, b.n) AS n FROM BELOW a JOIN BELOW b USING (id)"
)

var viewShapes = []viewShape{
	{name: "chain", query: chainedView},
	{name: "diamonds", query: diamondView},
	{name: "steps", query: "SELECT id, n + 1 AS n FROM BELOW WHERE n > -INDEX"},
	{name: "independent", query: "SELECT id, sum(n + INDEX) AS n FROM v0 GROUP BY id"},
	{name: "plain_chain", query: chainedView, plain: true},
	{name: "plain_diamonds", query: diamondView, plain: true},
}

func (s viewShape) text(views int) string {
	var text strings.Builder
	text.WriteString("CREATE TABLE v0 (id int PRIMARY KEY, n int) WITH (connector = 'file', paths = 'in', format = 'json');\n")
	for i := 1; i <= views; i++ {
		kind := "MATERIALIZED VIEW"
		if s.plain && i < views {
			kind = "VIEW"
		}
		query := strings.NewReplacer("BELOW", fmt.Sprint("v", i-1), "INDEX", strconv.Itoa(i)).Replace(s.query)
		fmt.Fprintf(&text, "CREATE %s v%d AS %s;\n", kind, i, query)
	}
	return text.String()
}

var startPhases = []string{"validate", "start", "restart"}

type phaseCost struct{ seconds, objects, bytes float64 }

// measure returns the cost of each of the first few startPhases.
func (s viewShape) measure(tb testing.TB, views int, phases []string) (all []phaseCost) {
	dir := tb.TempDir()
	file := filepath.Join(dir, "views.sql")
	for path, text := range map[string]string{file: s.text(views), filepath.Join(dir, "in"): e2e.Lines(`{"id":1,"n":1}`)} {
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			tb.Fatal(err)
		}
	}
	for _, phase := range phases {
		args := []string{"run", file, "--data", filepath.Join(dir, "data"), "--listen", "off", "--until", "caught-up"}
		if phase == "validate" {
			args = []string{"validate", file}
		}
		var log e2e.LockedBuffer
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		began := time.Now()
		if daemon.Execute(tb.Context(), args, &log, &log) != 0 {
			tb.Fatal(log.String())
		}
		runtime.ReadMemStats(&after)
		all = append(all, phaseCost{
			seconds: time.Since(began).Seconds(),
			objects: float64(after.Mallocs - before.Mallocs),
			bytes:   float64(after.TotalAlloc - before.TotalAlloc),
		})
	}
	return all
}

// The test counts the allocations of the whole process, so it must not run in parallel with others.
func TestCostIsLinearInTheViews(t *testing.T) {
	for _, s := range viewShapes {
		t.Run(s.name, func(t *testing.T) {
			phases := startPhases[:1]
			if s.name == "chain" || testenv.Full() {
				phases = startPhases
			}
			few, many := s.measure(t, 10, phases), s.measure(t, 100, phases)
			for i, phase := range phases {
				objects, bytes := many[i].objects/few[i].objects, many[i].bytes/few[i].bytes
				t.Logf("%s: %.1f times the objects, %.1f times the bytes", phase, objects, bytes)
				if max(objects, bytes) > 15 {
					t.Errorf("%s: ten times the views allocate more than 15 times as much", phase)
				}
			}
		})
	}
}

// BenchmarkViews reports the seconds of each phase with ten times the views, and their ratio to those with few.
func BenchmarkViews(b *testing.B) {
	for _, s := range viewShapes {
		b.Run(s.name, func(b *testing.B) {
			few, many := make([]float64, len(startPhases)), make([]float64, len(startPhases))
			for b.Loop() {
				for i, cost := range s.measure(b, *fewViews, startPhases) {
					few[i] += cost.seconds
				}
				for i, cost := range s.measure(b, *fewViews*10, startPhases) {
					many[i] += cost.seconds
				}
			}
			for i, phase := range startPhases {
				b.ReportMetric(many[i]/float64(b.N), phase+"-s")
				b.ReportMetric(many[i]/few[i], phase+"-ratio")
			}
		})
	}
}
