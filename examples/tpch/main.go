// Command tpch keeps the results of the TPC-H queries 3 and 18 up to date while their tables change. It reads one file
// of Debezium events for each table, and writes the changes to each result as JSON lines:
//
//	TPCH_DATA=data go run ./examples/tpch run --until caught-up
package main

import (
	"cmp"
	"os"
	"path/filepath"
	"time"

	"github.com/tridentd/tridentd/cli"
	"github.com/tridentd/tridentd/connect/debezium"
	"github.com/tridentd/tridentd/decimal"
	"github.com/tridentd/tridentd/emitter/file"
	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/sink/filesink"
)

// Customer is a row of the table customer.
type Customer struct {
	Key     int64  `trident:"c_custkey"`
	Name    string `trident:"c_name"`
	Segment string `trident:"c_mktsegment"`
}

// Order is a row of the table orders.
type Order struct {
	Key      int64           `trident:"o_orderkey"`
	Customer int64           `trident:"o_custkey"`
	Total    decimal.Decimal `trident:"o_totalprice"`
	Date     time.Time       `trident:"o_orderdate"`
	Priority int64           `trident:"o_shippriority"`
}

// Item is a row of the table lineitem.
type Item struct {
	Order    int64           `trident:"l_orderkey"`
	Number   int64           `trident:"l_linenumber"`
	Quantity decimal.Decimal `trident:"l_quantity"`
	Price    decimal.Decimal `trident:"l_extendedprice"`
	Discount decimal.Decimal `trident:"l_discount"`
	Shipped  time.Time       `trident:"l_shipdate"`
}

func (c Customer) key() int64   { return c.Key }
func (o Order) key() int64      { return o.Key }
func (o Order) customer() int64 { return o.Customer }
func (i Item) order() int64     { return i.Order }

type itemKey struct {
	Order  int64 `trident:"l_orderkey"`
	Number int64 `trident:"l_linenumber"`
}

// tables are the current rows of the database.
type tables struct {
	customers engine.Updating[Customer]
	orders    engine.Updating[Order]
	items     engine.Updating[Item]
}

func capture[K comparable, V any](p *engine.Pipeline, dir, name string, f debezium.Format[V], key func(V) K, column ...string) engine.Updating[V] {
	events := engine.From(p, name+"_events", file.Paths(filepath.Join(dir, name+".jsonl")), f)
	return engine.FromTable(engine.Capture(events, name, key, column...))
}

// Pipeline reads the tables from the directory data, and writes the results below the directory results.
func Pipeline(data, results string) *engine.Pipeline {
	p := engine.New("tpch", engine.PureFunctions)
	db := tables{
		capture(p, data, "customer", debezium.JSON[Customer](), Customer.key, "c_custkey"),
		capture(p, data, "orders", debezium.JSON[Order]().Dates("o_orderdate"), Order.key, "o_orderkey"),
		capture(p, data, "lineitem", debezium.JSON[Item]().Dates("l_shipdate"), func(i Item) itemKey { return itemKey{i.Order, i.Number} }),
	}
	write(shippingPriority(db), results, "q3")
	write(largeVolumeCustomers(db), results, "q18")
	return p
}

func write[T any](rows engine.Updating[T], dir, name string) {
	engine.To(engine.Changes(rows, name+"_changes"), name, filesink.JSON[engine.Change[T]](filepath.Join(dir, name)))
}

func main() { cli.Main(Pipeline(cmp.Or(os.Getenv("TPCH_DATA"), "data"), "results")) }
