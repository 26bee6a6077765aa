package arrival

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/operate/scripted"
	"github.com/tridentd/tridentd/internal/plan"
)

// priceRecord is a version with its event time, or a tombstone with its timestamp. Both count from start.
type priceRecord struct {
	at        time.Duration
	tombstone bool
}

// priceSequences returns all sequences of n records whose versions do not go back in time.
func priceSequences(n int, from time.Duration) (all [][]priceRecord) {
	if n == 0 {
		return [][]priceRecord{nil}
	}
	for _, first := range []priceRecord{
		{0, false},
		{time.Second, false},
		{0, true},
		{300 * time.Millisecond, true},
		{time.Second, true},
		{time.Minute, true},
	} {
		next := from
		if !first.tombstone {
			next = first.at
		}
		if next < from {
			continue
		}
		for _, rest := range priceSequences(n-1, next) {
			all = append(all, append([]priceRecord{first}, rest...))
		}
	}
	return all
}

func TestALookupAfterAllRecordsFindsTheLastOne(t *testing.T) {
	const length = 4
	// Each sequence has its own key. The price of a version is its position.
	sequences := priceSequences(length, 0)
	prices := batch.Partition{Source: "prices", Topic: "prices"}
	live := make([]scripted.Step, length)
	for i := range live {
		live[i].Records = map[batch.Partition][]batch.Record{}
	}
	var orders []batch.Record
	var want []string
	for id, sequence := range sequences {
		item := fmt.Sprint("item", id)
		var price int
		for i, p := range sequence {
			r := batch.Record{Key: []byte(item), Timestamp: start.Add(p.at).UnixMilli()}
			price = -1
			if !p.tombstone {
				price = i
				at := start.Add(p.at).Format(time.RFC3339)
				r.Value = fmt.Appendf(nil, `{"item":%q,"price":%d,"at":%q}`, item, price, at)
			}
			live[i].Records[prices] = append(live[i].Records[prices], r)
		}
		order := fmt.Appendf(nil, `{"id":%d,"item":%q,"at":%q}`, id, item, start.Add(time.Hour).Format(time.RFC3339))
		orders = append(orders, batch.Record{Value: order})
		want = append(want, fmt.Sprintf(`{"id":%d,"price":%d}`, id, price))
	}
	lookUp := []scripted.Step{
		{Records: map[batch.Partition][]batch.Record{{Source: "orders", Topic: "orders"}: orders}},
		{Watermark: scripted.Clock},
	}
	for name, pl := range pricedPlans(t) {
		for _, steps := range [][]scripted.Step{live, {together(live...)}} {
			got := run(t, pl, slices.Concat(steps, lookUp))["priced/"]
			for id, row := range want {
				if !slices.Contains(got, row) {
					t.Fatalf("%s, %d batches: after %v, no order has %s", name, len(steps), sequences[id], row)
				}
			}
		}
	}
}

func pricedPlans(t *testing.T) map[string]*plan.Plan {
	return map[string]*plan.Plan{
		"SQL":  parse(t, "order.sql", fmt.Sprintf(pricesInSQL, ", history = '30d'")+pricedInSQL),
		"YAML": parse(t, "order.yaml", fmt.Sprintf(pricesInYAML, ", history: 30d")+pricedInYAML),
	}
}

func TestAVersionReplacesATombstoneWithTheSameTime(t *testing.T) {
	const tombstone = -1 // which is also the price of an order that finds none
	versions := func(prices []int) (steps []scripted.Step) {
		for _, price := range prices {
			r := batch.Record{Key: []byte("tea"), Timestamp: start.UnixMilli()}
			if price != tombstone {
				r.Value = fmt.Appendf(nil, `{"item":"tea","price":%d,"at":%q}`, price, start.Format(time.RFC3339))
			}
			records := map[batch.Partition][]batch.Record{{Source: "prices", Topic: "prices"}: {r}}
			steps = append(steps, scripted.Step{Records: records})
		}
		return steps
	}
	order := fmt.Appendf(nil, `{"id":1,"item":"tea","at":%q}`, start.Add(time.Minute).Format(time.RFC3339))
	lookUp := []scripted.Step{
		{Records: map[batch.Partition][]batch.Record{{Source: "orders", Topic: "orders"}: {{Value: order}}}},
		{Watermark: scripted.Clock},
	}
	var afterOrder []batch.Record // so many that the tombstone moves to the index
	for n := range time.Duration(100) {
		at := start.Add((2 + n) * time.Minute).Format(time.RFC3339)
		version := fmt.Appendf(nil, `{"item":"tea","price":9,"at":%q}`, at)
		afterOrder = append(afterOrder, batch.Record{Key: []byte("tea"), Value: version})
	}
	newer := scripted.Step{Records: map[batch.Partition][]batch.Record{{Source: "prices", Topic: "prices"}: afterOrder}}
	for name, pl := range pricedPlans(t) {
		finds := func(steps []scripted.Step, price int) {
			t.Helper()
			got := run(t, pl, slices.Concat(steps, lookUp))["priced/"]
			if want := []string{fmt.Sprintf(`{"id":1,"price":%d}`, price)}; !slices.Equal(got, want) {
				t.Errorf("%s, %d batches: got %v, want %v", name, len(steps), got, want)
			}
		}
		for _, prices := range [][]int{
			{5, tombstone, 7}, {5, tombstone, tombstone, 7}, {tombstone, tombstone, 7}, {5, tombstone, 7, tombstone},
		} {
			live := versions(prices)
			finds(live, prices[len(prices)-1])
			finds([]scripted.Step{together(live...)}, prices[len(prices)-1])
		}
		finds(slices.Insert(versions([]int{5, tombstone, 7}), 2, newer), 7)
	}
}
