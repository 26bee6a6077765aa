package ordering

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/operate/scripted"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/txstate"
)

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
	for name, pl := range map[string]*plan.Plan{
		"SQL":  parse(t, "order.sql", fmt.Sprintf(pricesInSQL, ", history = '30d'")+pricedInSQL),
		"YAML": parse(t, "order.yaml", fmt.Sprintf(pricesInYAML, ", history: 30d")+pricedInYAML),
	} {
		finds := func(steps []scripted.Step, semantics txstate.Semantics, price int) {
			t.Helper()
			got := run(t, pl, slices.Concat(steps, lookUp), semantics)["priced/"]
			if want := []string{fmt.Sprintf(`{"id":1,"price":%d}`, price)}; !slices.Equal(got, want) {
				t.Errorf("%s, %d batches of version %d: got %v, want %v", name, len(steps), semantics, got, want)
			}
		}
		for _, prices := range [][]int{
			{5, tombstone, 7}, {5, tombstone, tombstone, 7}, {tombstone, tombstone, 7}, {5, tombstone, 7, tombstone},
		} {
			live := versions(prices)
			finds(live, txstate.CurrentSemantics, prices[len(prices)-1])
			finds([]scripted.Step{together(live...)}, txstate.CurrentSemantics, prices[len(prices)-1])
		}
		finds(versions([]int{5, tombstone, 7}), txstate.Semantics8, tombstone)
	}
}
