package daemon_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/tridentd/tridentd/internal/test/e2e"
	"github.com/tridentd/tridentd/server"
)

const rankedOnCluster = `pipeline: words
connections: {kafka: {brokers: BROKERS}}
ledger: {kafka: {lease: 60s}}
cluster: {slots: 2}
sources: {in: {kafka: {topics: [t]}, decode: string}}
streams:
  counts: {from: in, steps: [{group_by: value}, {aggregate: {n: count()}}]}
  best: {from: counts, steps: [{top_n: {rows: 1, by: [n desc], rank: place}}]}
  peers:
    from: counts
    steps: [{join: {with: counts, on: {n: n}, unbounded: true, as: o}}, {filter: value < o.value}, {keep: [n, value, o.value]}]
`

func TestStreamsAndSQLAreReadFromTheSlotsOfACluster(t *testing.T) {
	t.Parallel()
	b := e2e.FakeBrokers(t)
	b.Topic("t", 1)
	b.Produce("t", "a", "b", "a", "c")
	master := e2e.NewJob(t, b, rankedOnCluster)
	stop := master.Start("--worker", "one")
	master.Await("the commit of all records", func(st *server.Status) bool {
		return e2e.AllSlotsReady(st) && len(st.Partitions) == 1 && st.Partitions[0].Committed == 4
	})
	check := func() {
		t.Helper()
		for want, args := range map[string][]string{
			"1,2,a": {"best"},
			"1,b,c": {"peers"},
			"c,1":   {"--sql", `SELECT p."o.value", b.place FROM peers p, best b WHERE p.n < b.n`},
		} {
			code, out, errs := master.Command(slices.Concat([]string{"query"}, args, []string{"--format", "csv"})...)
			if _, rows, _ := strings.Cut(out, "\n"); code != 0 || rows != want+"\n" {
				t.Errorf("query %s: exit %d with %q %s, want the row %s", args, code, out, errs, want)
			}
		}
	}
	check()
	stop()
	check()
}
