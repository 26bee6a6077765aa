//go:build realsql

package pgserve

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

// BenchmarkLongLists reports the time of queries with long lists as a multiple of PostgreSQL's, which must be at most 5.
// Each run has a text of its own, so it includes the planning.
func BenchmarkLongLists(b *testing.B) {
	const rows, pairs = 100_000, 7000
	w := newWorld(b)
	var records strings.Builder
	for id := firstOrders + 1; id <= rows; id++ {
		fmt.Fprintf(&records, `{"id": %d, "customer": "c%d"}`+"\n", id, id%3)
	}
	must(w.orders.WriteString(records.String()))
	w.check(w.backend.AwaitSources(b.Context()))
	ours, theirs := connect(b, w.serve(nil).url()), connect(b, sameShop(b))
	theirs.ask(fmt.Sprintf("INSERT INTO orders SELECT i, 'c' || i %% 3 FROM generate_series(%d, %d) i; ANALYZE; SET jit = off", firstOrders+1, rows))

	var items []string
	for i := range pairs {
		items = append(items, fmt.Sprintf("(%d, 'c%d')", 13*i, i%2))
	}
	for _, c := range []struct{ name, condition string }{
		{"pairs", "(id, customer) IN (" + strings.Join(items, ", ") + ")"},
		{"array", "id = ANY (ARRAY(SELECT id FROM orders WHERE id % 20 = 0))"},
	} {
		b.Run(c.name, func(b *testing.B) {
			var took [2]time.Duration
			for n := 0; b.Loop(); n++ {
				var answers [2]string
				for i, client := range []*client{ours, theirs} {
					began := time.Now()
					answers[i] = client.ask(fmt.Sprintf("SELECT %d, count(*), sum(id) FROM orders WHERE %s", n, c.condition))
					took[i] += time.Since(began)
				}
				if answers[0] != answers[1] || strings.Contains(answers[0], "ERROR") {
					b.Fatalf("got %s, and from PostgreSQL %s", answers[0], answers[1])
				}
			}
			b.ReportMetric(float64(took[0])/float64(b.N), "ns/op")
			b.ReportMetric(float64(took[0])/float64(took[1]), "x-postgres")
		})
	}
}
