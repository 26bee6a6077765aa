package arrival

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/operate/scripted"
	"github.com/tridentd/tridentd/internal/plan"
)

const pricesInSQL = `
CREATE TABLE prices (item text PRIMARY KEY, price int, at timestamptz)
  WITH (connector = 'kafka', brokers = '127.0.0.1:1', topics = 'prices', format = 'json', event_time = 'at', lateness = '0s'%s);
CREATE TABLE orders (id int, item text, at timestamptz)
  WITH (connector = 'file', paths = 'unused', format = 'json', event_time = 'at', lateness = '0s');
`

const pricedInSQL = `
CREATE TABLE priced WITH (connector = 'file', dir = 'unused_too') AS
  SELECT o.id, coalesce(p.price, -1) AS price
  FROM orders o LEFT JOIN prices FOR SYSTEM_TIME AS OF o.at AS p ON p.item = o.item;
`

const pricesInYAML = `
pipeline: order
sources:
  prices:
    kafka: {brokers: ['127.0.0.1:1'], topics: [prices]}
    decode: json
    types: {price: int, at: timestamp}
    time: {field: at, lateness: 0s}
  orders: {file: {paths: [unused]}, decode: json, types: {id: int, item: string, at: timestamp}, time: {field: at, lateness: 0s}}
states:
  current: {latest: {from: prices, key: string(_key), fields: [price]%s}}
`

const pricedInYAML = `
streams:
  looked_up:
    from: orders
    steps: [{lookup: {state: current, key: item, as: p, as_of: at}}, {set: {price: 'coalesce(p.price, -1)'}}]
sinks:
  priced: {from: looked_up, file: {dir: unused_too}, fields: [id, price]}
`

// priceHistory is a backlog of versions and tombstones, with an order after each, and the results of a plain map.
type priceHistory struct {
	steps  []scripted.Step
	items  []string // those that have a price at the end
	priced []string
}

func newPriceHistory(versions int) priceHistory {
	var h priceHistory
	var prices, orders []batch.Record
	rng := rand.New(rand.NewPCG(1, 2))
	current := map[string]int{}
	for n := range versions {
		at := start.Add(time.Duration(n) * time.Second)
		item := fmt.Sprint("item", rng.IntN(20))
		record := batch.Record{Key: []byte(item), Timestamp: at.UnixMilli()}
		if rng.IntN(3) == 0 {
			delete(current, item)
		} else {
			current[item] = n
			record.Value = fmt.Appendf(nil, `{"item":%q,"price":%d,"at":%q}`, item, n, at.Format(time.RFC3339))
		}
		prices = append(prices, record)

		item = fmt.Sprint("item", rng.IntN(20))
		order := fmt.Appendf(nil, `{"id":%d,"item":%q,"at":%q}`, n, item, at.Format(time.RFC3339))
		orders = append(orders, batch.Record{Value: order})
		price, exists := current[item]
		if !exists {
			price = -1
		}
		h.priced = append(h.priced, fmt.Sprintf(`{"id":%d,"price":%d}`, n, price))
	}
	slices.Sort(h.priced)
	for _, item := range slices.Sorted(maps.Keys(current)) {
		h.items = append(h.items, fmt.Sprintf(`[%q,%d`, item, current[item]))
	}
	records := map[batch.Partition][]batch.Record{
		{Source: "prices", Topic: "prices"}: prices,
		{Source: "orders", Topic: "orders"}: orders,
	}
	h.steps = []scripted.Step{{Records: records}, {Watermark: scripted.Clock}}
	return h
}

// hasItems reports whether the rows of a table begin with the expected items and prices.
func (h priceHistory) hasItems(rows []string) bool {
	return slices.EqualFunc(slices.Sorted(slices.Values(rows)), slices.Sorted(slices.Values(h.items)),
		func(row, item string) bool { return row == item+"]" || strings.HasPrefix(row, item+",") })
}

func TestAHistoryTakesTombstonesInOrder(t *testing.T) {
	h := newPriceHistory(3000)
	for table, pl := range map[string]*plan.Plan{
		"prices":  parse(t, "order.sql", fmt.Sprintf(pricesInSQL, ", history = '30d'")+pricedInSQL),
		"current": parse(t, "order.yaml", fmt.Sprintf(pricesInYAML, ", history: 30d")+pricedInYAML),
	} {
		got := run(t, pl, h.steps)
		if !h.hasItems(got[table]) {
			t.Errorf("%s has %v, want %v", table, got[table], h.items)
		}
		if priced := slices.Sorted(slices.Values(got["priced/"])); !slices.Equal(priced, h.priced) {
			t.Errorf("the %d lookups in %s differ from the %d of a map", len(priced), table, len(h.priced))
		}
	}
}

// A table without a history keeps the row with the highest offset, but sends it early if memory is short.
func TestATableTakesTombstonesInOrderUnderAnyMemoryLimit(t *testing.T) {
	h := newPriceHistory(200)
	for _, options := range []string{"", ", ttl: 1000h"} {
		pl := parse(t, "order.yaml", fmt.Sprintf(pricesInYAML, options)+
			"sinks: {ids: {from: orders, file: {dir: unused_too}, fields: [id]}}")
		if got := run(t, pl, h.steps)["current"]; !h.hasItems(got) {
			t.Errorf("with the options %q: got %v, want %v", options, got, h.items)
		}
	}
}
