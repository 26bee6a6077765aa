package kafka_test

import (
	"fmt"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/tridentd/tridentd/internal/test/e2e"
)

const customersAndOrders = `pipeline: counting
connections: {kafka: {brokers: BROKERS}}
batch: {max_records: 2}
sources:
  customers:
    kafka: {topics: [customers]}
    decode: json
    types: {country: string}
    load: first
  orders:
    kafka: {topics: [t]}
    decode: json
    types: {customer: string, amount: int}
states:
  by_customer: {latest: {from: customers, key: string(_key)}}
streams:
  revenue:
    from: orders
    steps:
      - lookup: {state: by_customer, key: customer, as: c}
      - set:
          country: c.country ?? "unknown"
      - group_by: [country]
      - aggregate: {orders: count(), amount: sum(amount)}
`

// compactedTable takes a compacted topic as the table that it stands for: records without a value remove rows. The table is there
// before the first order is looked up, however small batches are and wherever a run ends, and a replay comes to the same.
func compactedTable(t *testing.T, b *e2e.Brokers) {
	b.Topic("customers", 2, "cleanup.policy", "compact")
	b.Topic("t", 1)
	customer := func(id, country string) *kgo.Record {
		r := &kgo.Record{Topic: "customers", Key: []byte(id), Partition: int32(id[0] % 2)}
		if country != "" {
			r.Value = fmt.Appendf(nil, `{"country":%q}`, country)
		}
		return r
	}
	order := func(id string, amount int) string { return fmt.Sprintf(`{"customer":%q,"amount":%d}`, id, amount) }
	b.Send(customer("a", "no"), customer("b", "se"), customer("c", "se"), customer("a", "dk"), customer("b", ""), customer("d", "fi"), customer("x", ""))
	b.Produce("t", order("a", 1), order("b", 10), order("c", 100), order("e", 1000))
	j := e2e.NewJob(t, b, customersAndOrders)
	j.Run(0)
	j.Holds("by_customer", "a,dk", "c,se", "d,fi")
	j.Holds("revenue", "dk,1,1", "se,1,100", "unknown,2,1010")

	// Once it has been loaded it takes its turn with the others, in this run and the next one.
	b.Send(customer("c", ""), customer("b", "no"))
	j.Run(0)
	j.Holds("by_customer", "a,dk", "b,no", "d,fi")
	b.Produce("t", order("b", 20), order("c", 200), order("d", 5))
	j.Run(0)
	j.Holds("revenue", "dk,1,1", "fi,1,5", "no,1,20", "se,1,100", "unknown,3,1210")
	if code, out, errs := j.Command("replay", "--verify"); code != 0 {
		t.Errorf("replay: exit %d\n%s%s", code, out, errs)
	}
}

func TestCompactedTable(t *testing.T) { compactedTable(t, e2e.FakeBrokers(t)) }
