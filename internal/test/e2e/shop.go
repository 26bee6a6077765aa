package e2e

import (
	"strings"
	"testing"
)

// ShopTables declares the tables of ShopJob.
const ShopTables = `SET pipeline = 'shop';
CREATE TABLE orders (id int PRIMARY KEY, shop text, amount int) WITH (connector = 'file', paths = 'orders*.jsonl', format = 'json');
CREATE TABLE clicks (page text) WITH (connector = 'file', paths = 'clicks.jsonl', format = 'json');
`

// Views over ShopTables.
const (
	RevenueView = "CREATE MATERIALIZED VIEW revenue AS SELECT shop, sum(amount) AS total FROM orders GROUP BY shop;"
	PagesView   = "CREATE MATERIALIZED VIEW pages AS SELECT page, count(*) AS n FROM clicks GROUP BY page;"
	LargeView   = "CREATE MATERIALIZED VIEW large AS SELECT id FROM orders WHERE amount > 5;"
)

// ShopJob has two orders and one click, and has not run.
func ShopJob(t *testing.T) *Job {
	j := SQLJob(t, ShopTables+Lines(RevenueView, PagesView))
	j.Put("orders.jsonl", Lines(`{"id":1,"shop":"a","amount":4}`, `{"id":2,"shop":"b","amount":6}`))
	j.Put("clicks.jsonl", Lines(`{"page":"x"}`))
	return j
}

// OrdersWithJournal declares the table and the journal of KafkaShop.
const OrdersWithJournal = `SET pipeline = 'shop';
SET connections.kafka.brokers = 'BROKERS';
SET ledger.kafka.lease = '60s';
SET migration.auto = true;
CREATE TABLE orders (id int PRIMARY KEY, shop text, amount int) WITH (connector = 'kafka', topics = 't', format = 'json');
`

// KafkaShop has two orders and a journal in Kafka.
func KafkaShop(t *testing.T) (*Job, *Brokers) {
	b := FakeBrokers(t)
	b.Topic("t", 1)
	b.Produce("t", `{"id":1,"shop":"a","amount":4}`, `{"id":2,"shop":"b","amount":6}`)
	return SQLJob(t, strings.Replace(OrdersWithJournal, "BROKERS", strings.Join(b.Addrs, ","), 1)), b
}
