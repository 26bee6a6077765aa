package keys_test

import (
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/tridentd/tridentd/agg"
	"github.com/tridentd/tridentd/codec"
	"github.com/tridentd/tridentd/emitter/file"
	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/internal/test/e2e"
)

const ordersInSQL = `CREATE TABLE orders (customer text NOT NULL, item text, amount bigint, at timestamptz)
  WITH (connector = 'file', paths = 'orders.jsonl', format = 'json');
`

const shopInSQL = ordersInSQL + `CREATE TABLE latest (customer text PRIMARY KEY, amount bigint)
  WITH (connector = 'file', paths = 'orders.jsonl', format = 'json');
CREATE MATERIALIZED VIEW revenue AS
  SELECT customer AS who, sum(amount) AS total, count(DISTINCT item) AS items FROM orders GROUP BY customer;
CREATE INDEX ON revenue (total);
CREATE MATERIALIZED VIEW sorted AS SELECT customer, array_agg(amount ORDER BY amount) FROM orders GROUP BY customer;
CREATE MATERIALIZED VIEW large AS SELECT * FROM revenue WHERE total > 500;
CREATE MATERIALIZED VIEW overall AS SELECT sum(total), max(who) FROM revenue;
CREATE MATERIALIZED VIEW best AS SELECT who, total FROM revenue ORDER BY total DESC, who LIMIT 2;
CREATE MATERIALIZED VIEW joined AS SELECT who, total, amount FROM revenue JOIN latest ON who = customer;
`

const shopInYAML = `pipeline: shop
sources:
  orders:
    file: {paths: [orders.jsonl]}
    decode: json
    types: {item: string, amount: int, at: timestamp}
    time: {field: at, lateness: 1000d}
states:
  versions: {latest: {from: orders, key: customer, history: 30d}}
  recent: {latest: {from: orders, key: customer, ttl: 30d}}
streams:
  counts: {from: orders, steps: [{group_by: customer}, {aggregate: {n: count()}}]}
  lists: {from: orders, steps: [{group_by: customer}, {aggregate: {all: collect(item), mean: avg(amount / 1.0)}}]}
  periods: {from: orders, steps: [{group_by: customer}, {aggregate: {total: sum(amount)}, ttl: 2m}]}
  kinds: {from: orders, steps: [{group_by: customer}, {aggregate: {n: count_distinct(item)}, ttl: 30d}]}
  of_periods: {from: periods, steps: [{aggregate: {total: sum(total)}}]}
  of_kinds: {from: kinds, steps: [{aggregate: {n: sum(n)}}]}
  of_versions: {from: versions, steps: [{aggregate: {total: sum(amount)}}]}
  of_recent: {from: recent, steps: [{filter: at < now()}, {aggregate: {total: sum(amount)}}]}
`

func customerOf(o order) string { return o.Customer }
func amountOf(o order) int64    { return o.Amount }

// goJob returns a job whose pipeline reads orders.jsonl. edit replaces that pipeline.
func goJob(t *testing.T, lateness time.Duration) (_ *e2e.Job, edit func(func(engine.Stream[order]), ...engine.PipelineOption)) {
	j := &e2e.Job{T: t, Name: "shop", File: "shop", Dir: t.TempDir(), Data: t.TempDir()}
	return j, func(build func(engine.Stream[order]), options ...engine.PipelineOption) {
		p := engine.New("shop", options...)
		orders := engine.From(p, "orders", file.Paths(filepath.Join(j.Dir, "orders.jsonl")), codec.StdJSON[order]())
		build(orders.EventTime(func(o order) time.Time { return o.At }, lateness))
		j.Pipelines = []*engine.Pipeline{p}
	}
}

func sumOf(rows engine.Updating[engine.Result[string, int64]], name string) {
	engine.AggregateAllRows(rows, name, engine.Sum("total", func(r engine.Result[string, int64]) int64 { return r.Value }))
}

type account = engine.Keyed[string, int64, string]

// book adds an order to its account, and sets a timer an hour later.
func book(k *account, o order) error {
	balance, _ := k.Value()
	k.Set(balance + o.Amount)
	k.SetTimer(o.At.Add(time.Hour))
	return nil
}

var remind = engine.OnTimer(func(k *account, _ time.Time) error {
	k.Emit(k.Key())
	return nil
})

var folded = agg.Fold("total", func() int64 { return 0 }, func(sum int64, o order) int64 { return sum + o.Amount })

func shopInGo(orders engine.Stream[order]) {
	byCustomer := engine.GroupBy(orders, customerOf, "customer")
	sumOf(engine.FromState[int64](engine.Aggregate(byCustomer, "folded", folded)), "of_folded")
	accounts, _ := engine.UpdateByKey(byCustomer, "accounts", book, remind)
	sumOf(engine.FromTableEntries(accounts), "of_accounts")
	engine.UpdateInTimeOrder(engine.GroupBy(orders, customerOf, "customer"), "waiting", book, remind)
	rows := engine.GroupRows(engine.Inserts(orders), customerOf, "customer")
	sumOf(engine.FromState[int64](engine.AggregateRows(rows, "largest", engine.Max("amount", amountOf))), "of_largest")
	isEven := func(o order) bool { return o.Amount%2 == 0 }
	branches := engine.Merge(orders.Filter(isEven), orders.Filter(func(o order) bool { return !isEven(o) }))
	engine.Latest(branches, "latest", customerOf, "customer") // its exchange sorts the rows
}

func shopJobInGo(options ...engine.PipelineOption) func(*testing.T) *e2e.Job {
	return func(t *testing.T) *e2e.Job {
		j, edit := goJob(t, 1000*time.Hour)
		edit(shopInGo, options...)
		return j
	}
}

// After a deletion, each state must equal that of a pipeline which has never seen the key's earlier records.
func TestADeletedKeyLeavesNoTrace(t *testing.T) {
	t.Parallel()
	const rootsInGo, othersInGo = "folded accounts waiting largest latest", "of_folded of_accounts of_largest accounts.timers"
	const rootsInYAML, othersInYAML = "versions recent counts lists periods kinds", "of_periods of_kinds of_versions of_recent"
	inYAML := func(settings string) func(*testing.T) *e2e.Job {
		return func(t *testing.T) *e2e.Job { return e2e.NewJob(t, nil, shopInYAML+settings) }
	}
	for _, c := range []struct {
		name          string
		newJob        func(*testing.T) *e2e.Job
		roots, others string
	}{
		{"SQL", func(t *testing.T) *e2e.Job { return e2e.SQLJob(t, shopInSQL) }, "latest revenue sorted", "large overall best joined"},
		{"YAML", inYAML(""), rootsInYAML, othersInYAML},
		{"YAML with kept changes", inYAML("ledger: {changes: keep}\n"), rootsInYAML, othersInYAML},
		{"Go", shopJobInGo(), rootsInGo, othersInGo},
		{"Go without copies", shopJobInGo(engine.PureFunctions), rootsInGo, othersInGo},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			m := &model{job: c.newJob(t), roots: strings.Fields(c.roots), random: rand.New(rand.NewPCG(1, 2))}
			j := m.job
			m.produce()
			stop := j.Start("--check-determinism", "1")
			for _, customer := range []string{"nobody", "person-0", "person-1"} {
				m.await()
				m.erase(customer)
				m.produce()
			}
			m.await()
			stop()
			m.erase("person-2")

			oracle := c.newJob(t)
			appendOrders(oracle, m.kept...)
			oracle.Run(0)
			check := func() {
				t.Helper()
				for name := range strings.FieldsSeq(c.roots + " " + c.others) {
					if got, want := j.Rows(name), oracle.Rows(name); !slices.Equal(got, want) {
						t.Errorf("%s has %.80q, want %.80q", name, got, want)
					}
				}
				wantNoTrace(j, "person-2")
			}
			check()
			verify(j)
			j.Lacks(j.Succeeds("migrate", "--rebuild", "all"), "cannot be repeated")
			check()
		})
	}
}

type model struct {
	job      *e2e.Job
	roots    []string
	random   *rand.Rand
	produced int64
	kept     []order
}

// produce adds enough orders for long lists, and for more timers and versions than a key's own row holds.
func (m *model) produce() {
	var orders []order
	for range 400 {
		o := orderOf(fmt.Sprint("person-", m.random.IntN(4)), m.random.Int64N(50))
		o.Item += strings.Repeat(".", 100)
		o.At = origin.Add(time.Duration(m.produced) * time.Minute)
		m.produced++
		orders = append(orders, o)
	}
	appendOrders(m.job, orders...)
	m.kept = append(m.kept, orders...)
}

func (m *model) await() {
	m.job.Eventually(func() bool {
		st, ok := m.job.Status()
		return ok && len(st.Partitions) > 0 && e2e.CommittedOffsets(st) == m.produced*int64(len(st.Partitions))
	})
}

func (m *model) erase(customer string) {
	for _, name := range m.roots {
		stateDelete(m.job, 0, name, customer)
	}
	m.kept = slices.DeleteFunc(m.kept, func(o order) bool { return o.Customer == customer })
}
