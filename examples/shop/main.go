// Command shop keeps each customer's totals.
package main

import (
	"github.com/tridentd/tridentd/agg"
	"github.com/tridentd/tridentd/cli"
	"github.com/tridentd/tridentd/codec"
	"github.com/tridentd/tridentd/emitter/file"
	"github.com/tridentd/tridentd/engine"
)

type Order struct {
	Customer string `json:"customer"`
	Cents    int64  `json:"amount_cents"`
}

type Totals struct {
	Orders agg.Counter    `json:"orders"`
	Cents  agg.Sum[int64] `json:"cents"`
}

func Orders() *engine.Pipeline {
	p := engine.New("orders")
	orders := engine.From(p, "orders", file.Paths("orders.jsonl"), codec.StdJSON[Order]())
	byCustomer := engine.GroupBy(orders, func(o Order) string { return o.Customer }, "customer")
	engine.Aggregate(byCustomer, "totals", agg.Fields(func(t *Totals, o Order) {
		t.Orders.Inc()
		t.Cents.Add(o.Cents)
	}))
	return p
}

func main() { cli.Main(Orders()) }
