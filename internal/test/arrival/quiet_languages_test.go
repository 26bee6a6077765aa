package arrival

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/spec"
)

var sumsOfOrders = map[string]string{
	"p.sql": `SET pipeline = 'sums';
CREATE TABLE orders (at timestamptz, units int)
  WITH (connector = 'file', paths = 'orders.csv', format = 'csv', event_time = 'at', lateness = '0s', idle = '1s', on_idle = '%s');
CREATE TABLE sums WITH (connector = 'file', dir = 'out') AS
  SELECT window_start, sum(units) AS units FROM orders, tumble(at, interval '5 seconds') GROUP BY window_start;
`,
	"p.yaml": `pipeline: sums
sources:
  orders:
    file: {paths: [orders.csv]}
    decode: csv
    types: {at: timestamp, units: int}
    time: {field: at, lateness: 0s, idle: 1s, on_idle: %s}
streams:
  sums: {from: orders, steps: [{window: {tumbling: 5s}}, {aggregate: {units: sum(units)}}]}
sinks:
  out: {from: sums, file: {dir: out}}
`,
}

func TestTheLastWindowClosesWithoutAnotherRecord(t *testing.T) {
	const orders = "at,units\n1999-03-02T09:00:00Z,2\n1999-03-02T09:00:01Z,5\n" // a bubble's clock starts in 2000
	for name, text := range sumsOfOrders {
		for onIdle, want := range map[string]int{"wait": 0, "advance": 1} {
			t.Run(name+" "+onIdle, func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					dir := t.TempDir()
					must(0, os.WriteFile(filepath.Join(dir, "orders.csv"), []byte(orders), 0o600))
					p := must(spec.Parse(name, fmt.Appendf(nil, text, onIdle), spec.Options{Dir: dir}))
					report := must(p.Plan()).Report
					expect(t, "remarks of validate", strings.Count(fmt.Sprint(report.BatchDependent), "on_idle"), want)

					s := newService(t, func() *engine.Pipeline { return engine.Wrap(must(p.Plan())) })
					time.Sleep(10 * time.Second)
					s.verify()
					rows := 0
					for _, file := range must(filepath.Glob(filepath.Join(dir, "out", "*.jsonl"))) {
						rows += strings.Count(string(must(os.ReadFile(file))), `"units":7`)
					}
					expect(t, "rows", rows, want)
				})
			})
		}
	}
}
