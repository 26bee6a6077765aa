package edits

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/tridentd/tridentd/internal/test/e2e"
)

// shop has the topics orders and customers.
type shop struct {
	*e2e.Brokers
	rounds int
}

const ordersPerRound = 12

func newShop(t *testing.T) *shop {
	s := &shop{Brokers: e2e.FakeBrokers(t)}
	s.Topic("orders", 1)
	s.Topic("customers", 1)
	return s
}

// trade adds four hours of orders, and moves three of the customers. Then it runs the jobs.
func (s *shop) trade(jobs ...*e2e.Job) {
	var orders, customers []string
	for i := s.rounds * ordersPerRound; len(orders) < ordersPerRound; i++ {
		at := time.Date(2025, 1, 1, 0, 20*i, 0, 0, time.UTC).Format(time.RFC3339)
		orders = append(orders, fmt.Sprintf(`{"customer":"c%d","amount":%d,"at":%q}`, i%5, i+1, at))
	}
	for i := s.rounds; len(customers) < 3; i++ {
		customers = append(customers, fmt.Sprintf(`{"id":"c%d","city":"city%d"}`, i%5, (i+s.rounds)%2))
	}
	s.Produce("orders", orders...)
	s.Produce("customers", customers...)
	s.rounds++
	for _, j := range jobs {
		j.Run(0)
	}
}

func (s *shop) sql(t *testing.T, statements string) *e2e.Job {
	return e2e.SQLJob(t, `SET connections.kafka.brokers = '`+strings.Join(s.Addrs, ",")+`';
CREATE TABLE orders (customer text, amount int, at timestamptz)
  WITH (connector = 'kafka', topics = 'orders', group = 'off', format = 'json', event_time = 'at', lateness = '0s');
CREATE TABLE customers (id text PRIMARY KEY, city text)
  WITH (connector = 'kafka', topics = 'customers', group = 'off', format = 'json');
`+statements)
}

func (s *shop) yaml(t *testing.T, streams string) *e2e.Job {
	return e2e.NewJob(t, s.Brokers, `pipeline: shop
connections: {kafka: {brokers: BROKERS}}
sources:
  orders:
    kafka: {topics: [orders], group: off}
    decode: json
    types: {customer: string, amount: int, at: timestamp}
    time: {field: at, lateness: 0s}
streams:
`+streams)
}

func view(name, query string) string {
	return "CREATE MATERIALIZED VIEW " + name + " AS " + query + ";\n"
}

// agree checks that an edited job has the rows of one that has run the new version from the beginning.
func agree(edited, fresh *e2e.Job, states ...string) {
	edited.T.Helper()
	for _, name := range states {
		got, want := edited.Rows(name), fresh.Rows(name)
		slices.Sort(got)
		slices.Sort(want)
		if len(want) == 0 || !slices.Equal(got, want) {
			edited.T.Errorf("%s has %q, want %q", name, got, want)
		}
	}
}
