// Command hourly is the job of ../jobs/hourly.sql in Go, with tridentd's commands. It reads the same variables, and
// optionally MAX_RECORDS (of a partition in a batch), INTERVAL_MS and MEMORY_MIB.
package main

import (
	"cmp"
	"fmt"
	"os"
	"strconv"
	"time"

	"github.com/tridentd/tridentd/agg"
	"github.com/tridentd/tridentd/cli"
	"github.com/tridentd/tridentd/codec"
	"github.com/tridentd/tridentd/connect/kafka"
	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/window"
)

// Order has the fields of an order that the job needs.
type Order struct {
	ID       string
	Customer string
	Cents    int64
	At       time.Time
}

// Customer is a record of the topic customers.
type Customer struct{ ID, Region string }

// Sale is an order with its customer's region, which is empty if the customer is unknown.
type Sale struct {
	Region string
	Cents  int64
}

// Revenue is a row of the result.
type Revenue struct {
	WindowStart time.Time
	Region      string
	Cents       int64
}

// hourly is named after its output, so that each run has a consumer group of its own.
func hourly(brokers *kafka.Cluster, prefix, output string, options ...engine.PipelineOption) *engine.Pipeline {
	p := engine.New(output, options...)
	customers := engine.From(p, "customers", brokers.Topics(prefix+"customers"), codec.JSON[Customer](),
		engine.LoadFirst)
	byID := engine.Latest(customers, "by_id", func(c Customer) string { return c.ID }, "id")

	orders := engine.From(p, "orders", brokers.Topics(prefix+"orders"), codec.JSON[Order]()).
		EventTime(func(o Order) time.Time { return o.At }, time.Minute)
	firsts := engine.Dedup(orders, "seen", func(o Order) string { return o.ID }, engine.TTL(time.Hour))
	sales := engine.Lookup(firsts, byID, func(o Order) string { return o.Customer }, func(o Order, c *Customer) Sale {
		if c == nil {
			return Sale{}
		}
		return Sale{Region: c.Region, Cents: o.Cents}
	}).Filter(func(s Sale) bool { return s.Region != "" })

	byRegion := engine.GroupByWindow(sales, window.Tumbling(10*time.Minute), func(s Sale) string { return s.Region },
		"region", engine.Retention(time.Second))
	sums := engine.Aggregate(byRegion, "sums", agg.SumOf("cents", func(s Sale) int64 { return s.Cents }))
	revenue := engine.Map(engine.Closed[int64](sums), func(r engine.Result[string, int64]) Revenue {
		return Revenue{WindowStart: r.Window.Start, Region: r.Key, Cents: r.Value}
	})
	engine.To(revenue, "result", kafka.JSON[Revenue, string](brokers, output, nil))
	return p
}

// number returns the value of a variable, or 0 if it is not set.
func number(variable string) int64 {
	n, err := strconv.ParseInt(cmp.Or(os.Getenv(variable), "0"), 10, 64)
	if err != nil {
		fmt.Fprintf(os.Stderr, "hourly: %s must be an integer: %v\n", variable, err)
		os.Exit(2)
	}
	return n
}

func main() {
	options := []engine.PipelineOption{engine.WithBatching(engine.Batching{
		MaxRecords: number("MAX_RECORDS"),
		Interval:   time.Duration(number("INTERVAL_MS")) * time.Millisecond,
	})}
	if n := number("MEMORY_MIB"); n != 0 {
		options = append(options, engine.WithMemoryLimit(n<<20))
	}
	cli.Main(hourly(kafka.FromEnv(), os.Getenv("TOPICS"), os.Getenv("OUTPUT"), options...))
}
