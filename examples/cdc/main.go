// Command cdc is the pipeline of revenue.yaml in Go. It has all of tridentd's commands:
//
//	KAFKA_BROKERS=127.0.0.1:19092 DATABASE_URL=postgres://… go run ./examples/cdc run
package main

import (
	"cmp"
	"os"
	"time"
	"unicode/utf8"

	"github.com/tridentd/tridentd/codec"
	"github.com/tridentd/tridentd/connect/debezium"
	"github.com/tridentd/tridentd/connect/kafka"
	"github.com/tridentd/tridentd/daemon"
	"github.com/tridentd/tridentd/decimal"
	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/sink/sqlsink"
)

// Customer is a row of the table customers.
type Customer struct {
	ID      int64
	Country string
}

// Order is a row of the table orders.
type Order struct {
	ID, CustomerID int64
	Amount         decimal.Decimal
	PlacedAt       time.Time
	Note           codec.Null[string]
}

// Sale is an order joined with its customer.
type Sale struct {
	Country    string
	Amount     decimal.Decimal
	PlacedAt   time.Time
	NoteLength int64
}

// Sums is a row of the state revenue.
type Sums struct {
	Orders     int64
	Total      decimal.Decimal
	LastOrder  time.Time
	NoteLength int64
}

// Row is a row of the table revenue.
type Row struct {
	Country string
	Sums
}

// Revenue reads the topics with the given prefix, and writes the table revenue of the database at a URL.
func Revenue(cluster *kafka.Cluster, prefix, url string) *engine.Pipeline {
	p := engine.New("revenue_go")
	customerID := func(c Customer) int64 { return c.ID }
	customers := engine.Capture(
		engine.From(p, "customer_events", cluster.Topics(prefix+".public.customers"), debezium.JSON[Customer]()),
		"customers", customerID, "id")
	orders := engine.Capture(
		engine.From(p, "order_events", cluster.Topics(prefix+".public.orders"), debezium.JSON[Order]()),
		"orders", func(o Order) int64 { return o.ID }, "id")

	sales := engine.JoinRows(engine.FromTable(orders), engine.FromTable(customers), "sales",
		func(o Order) int64 { return o.CustomerID }, customerID,
		func(o Order, c Customer) Sale {
			return Sale{c.Country, o.Amount, o.PlacedAt, int64(utf8.RuneCountInString(o.Note.V))}
		})
	byCountry := engine.GroupRows(sales, func(s Sale) string { return s.Country }, "country")
	revenue := engine.AggregateRows(byCountry, "revenue",
		engine.Count[Sale]("orders"),
		engine.Sum("total", func(s Sale) decimal.Decimal { return s.Amount }),
		engine.Max("last_order", func(s Sale) time.Time { return s.PlacedAt }),
		engine.Sum("note_length", func(s Sale) int64 { return s.NoteLength }))

	rows := engine.MapRows(engine.FromState[Sums](revenue), func(r engine.Result[string, Sums]) Row {
		return Row{r.Key, r.Value}
	})
	table := sqlsink.Postgres[Row](url, "revenue", "country", "orders", "total", "last_order", "note_length")
	engine.UpsertTo(rows, "revenue", table.Key("country"))
	return p
}

func main() {
	daemon.Main(Revenue(kafka.FromEnv(), cmp.Or(os.Getenv("TOPIC_PREFIX"), "shop"), os.Getenv("DATABASE_URL")))
}
