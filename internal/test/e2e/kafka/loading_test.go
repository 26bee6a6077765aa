package kafka_test

import (
	"fmt"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/tridentd/tridentd/agg"
	"github.com/tridentd/tridentd/codec"
	"github.com/tridentd/tridentd/connect/kafka"
	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/internal/test/e2e"
)

const lookupInYAML = `pipeline: shop
connections: {kafka: {brokers: BROKERS}}
batch: {max_records: 2}
sources:
  customers: {kafka: {topics: [customers], group: off}, decode: json, types: {id: int}%s}
  orders: {kafka: {topics: [orders], group: off}, decode: json, types: {id: int}}
states:
  people: {latest: {from: customers, key: id}}
streams:
  counted: {from: people, steps: [{group_by: [id]}, {aggregate: {n: count()}}]}
  found: {from: orders, steps: [{lookup: {state: %s, key: id, as: c, kind: inner}}, {aggregate: {n: count()}}]}
`

const lookupInSQL = `SET pipeline = 'shop';
SET connections.kafka.brokers = '%s';
SET batch.max_records = 2;
CREATE TABLE customers (id int PRIMARY KEY) WITH (connector = 'kafka', topics = 'customers', format = 'json'%s);
CREATE TABLE orders (id int) WITH (connector = 'kafka', topics = 'orders', format = 'json');
CREATE MATERIALIZED VIEW found AS
  SELECT count(*) AS n FROM orders o JOIN customers FOR SYSTEM_TIME AS OF proctime() AS c ON c.id = o.id;
`

type numbered struct {
	ID int64 `json:"id"`
}

func lookupInGo(t *testing.T, b *e2e.Brokers, options ...engine.SourceOption) *e2e.Job {
	p := engine.New("shop", engine.WithBatching(engine.Batching{MaxRecords: 2}))
	id := func(n numbered) int64 { return n.ID }
	customers := engine.From(p, "customers", kafka.New(b.Addrs...).Topics("customers"), codec.JSON[numbered](), options...)
	orders := engine.From(p, "orders", kafka.New(b.Addrs...).Topics("orders"), codec.JSON[numbered]())
	found := engine.Lookup(orders, engine.Latest(customers, "people", id), id, func(_ numbered, c *numbered) bool { return c != nil })
	engine.AggregateAll(found.Filter(e2e.Unchanged), "found", agg.Count[bool]("n"))
	return e2e.GoJob(t, p)
}

// forEachLookup runs a test in each language. The state found counts the orders whose id is that of a customer.
func forEachLookup(t *testing.T, alongside bool, test func(b *e2e.Brokers, j *e2e.Job)) {
	var inYAML, inSQL string
	var inGo []engine.SourceOption
	if alongside {
		inYAML = ", load: alongside"
		inSQL = ", load = 'alongside'"
		inGo = append(inGo, engine.LoadAlongside)
	}
	for name, newJob := range map[string]func(*testing.T, *e2e.Brokers) *e2e.Job{
		"SQL": func(t *testing.T, b *e2e.Brokers) *e2e.Job {
			return e2e.SQLJob(t, fmt.Sprintf(lookupInSQL, b.Addrs[0], inSQL))
		},
		"YAML": func(t *testing.T, b *e2e.Brokers) *e2e.Job {
			return e2e.NewJob(t, b, fmt.Sprintf(lookupInYAML, inYAML, "people"))
		},
		"YAML through an aggregate": func(t *testing.T, b *e2e.Brokers) *e2e.Job {
			return e2e.NewJob(t, b, fmt.Sprintf(lookupInYAML, inYAML, "counted"))
		},
		"Go": func(t *testing.T, b *e2e.Brokers) *e2e.Job { return lookupInGo(t, b, inGo...) },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			b := e2e.FakeBrokers(t)
			b.Topic("customers", 1)
			b.Topic("orders", 1)
			test(b, newJob(t, b))
		})
	}
}

func expectFound(j *e2e.Job, want string) {
	j.T.Helper()
	if rows := j.Table("found"); len(rows) != 1 || fmt.Sprint(rows[0]["n"]) != want {
		j.T.Errorf("found has %v, want the count %s", rows, want)
	}
}

func TestLookedUpTablesAreLoadedFirst(t *testing.T) {
	t.Parallel()
	for alongside, want := range map[bool]string{false: "2", true: "1"} {
		forEachLookup(t, alongside, func(b *e2e.Brokers, j *e2e.Job) {
			for id := range 40 {
				b.Produce("customers", fmt.Sprintf(`{"id":%d}`, id))
			}
			b.Produce("orders", `{"id":0}`, `{"id":39}`)
			j.Run(0)
			expectFound(j, want)
		})
	}
}

func TestLoadingWaitsForAnOpenTransaction(t *testing.T) {
	t.Parallel()
	forEachLookup(t, false, func(b *e2e.Brokers, j *e2e.Job) {
		b.Produce("customers", `{"id":1}`)
		open := b.Begin("slow")
		open.Produce("customers", `{"id":9}`)
		b.Produce("customers", `{"id":2}`)
		b.Produce("orders", `{"id":1}`, `{"id":2}`, `{"id":9}`)
		const warning = "open transaction that begins at offset 1 of topic customers, partition 0"
		stop := j.Start()
		j.AwaitWarning(warning)
		stop()

		// A restart keeps the end of the first start, so a later transaction does not delay it.
		open.End(kgo.TryAbort)
		b.Begin("later").Produce("customers", `{"id":9}`)
		j.Run(0)
		expectFound(j, "2")
	})
}
