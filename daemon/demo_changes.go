package daemon

import (
	"context"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// The topics of the tables in demo.sql. Each has one partition, which orders its events.
const (
	customersTopic = "shop.public.customers"
	productsTopic  = "shop.public.products"
	ordersTopic    = "shop.public.orders"
)

// maxOpenOrders is the number of orders that can still change. At that number, no order is placed.
const maxOpenOrders = 200

type customerRow struct {
	ID      int64  `json:"id"`
	Name    string `json:"name"`
	Country string `json:"country"`
}

type productRow struct {
	ID       int64  `json:"id"`
	Name     string `json:"name"`
	Category string `json:"category"`
	Price    cents  `json:"price"`
}

type orderRow struct {
	ID         int64  `json:"id"`
	CustomerID int64  `json:"customer_id"`
	ProductID  int64  `json:"product_id"`
	Quantity   int    `json:"quantity"`
	Amount     cents  `json:"amount"`
	Status     string `json:"status"`
	PlacedAt   string `json:"placed_at"`
}

// cents is an amount of money. Its JSON is that of Debezium's decimal.handling.mode=string.
type cents int

func (c cents) MarshalText() ([]byte, error) { return fmt.Appendf(nil, "%d.%02d", c/100, c%100), nil }

var (
	shopFirstNames = []string{"Ana", "Ben", "Chloe", "David", "Emma", "Felix", "Hana", "Ivan", "Julia", "Kenji"}
	shopLastNames  = []string{"Alves", "Brown", "Costa", "Fischer", "Garcia", "Ito", "Miller", "Novak", "Sato", "Weber"}
	shopHomes      = []string{"Brazil", "Canada", "France", "Germany", "Germany", "Japan", "Japan", "USA", "USA", "USA"}
	shopProducts   = []productRow{
		{1, "Espresso beans", "coffee", 1890},
		{2, "Filter roast", "coffee", 1450},
		{3, "Decaf blend", "coffee", 1600},
		{4, "Green tea", "tea", 995},
		{5, "Earl Grey", "tea", 850},
		{6, "Matcha", "tea", 2400},
		{7, "Hand grinder", "equipment", 3490},
		{8, "French press", "equipment", 2995},
		{9, "Kettle", "equipment", 3200},
		{10, "Mug", "equipment", 1250},
	}
)

// rowChange is a change of one row, with the fields of Debezium's event.
type rowChange struct {
	Op     string `json:"op"`
	Before any    `json:"before"`
	After  any    `json:"after"`

	topic string
	id    int64
}

func (c rowChange) record() (*kgo.Record, error) {
	value, err := json.Marshal(c)
	return &kgo.Record{Topic: c.topic, Key: fmt.Appendf(nil, `{"id":%d}`, c.id), Value: value}, err
}

// shopDatabase simulates the tables of demo.sql. Of the orders, it holds only those that can still change.
type shopDatabase struct {
	customers []customerRow
	open      []orderRow
	lastOrder int64
}

// newShopDatabase returns a database whose order IDs start after lastOrder, and the events that load its customers and
// products.
func newShopDatabase(lastOrder int64) (db *shopDatabase, snapshot []rowChange) {
	db = &shopDatabase{lastOrder: lastOrder}
	op := "r"
	if lastOrder > 0 {
		op = "u" // a demo that resumes resets the rows, because its snapshots have no positions to tell them apart
	}
	for i, first := range shopFirstNames {
		for j, last := range shopLastNames {
			c := customerRow{int64(len(db.customers) + 1), first + " " + last, shopHomes[(i+j)%len(shopHomes)]}
			db.customers = append(db.customers, c)
			snapshot = append(snapshot, rowChange{Op: op, After: c, topic: customersTopic, id: c.ID})
		}
	}
	for _, p := range shopProducts {
		snapshot = append(snapshot, rowChange{Op: op, After: p, topic: productsTopic, id: p.ID})
	}
	return db, snapshot
}

// change makes a random change.
func (db *shopDatabase) change(now time.Time) rowChange {
	if rand.IntN(500) == 0 {
		return db.moveCustomer()
	}
	if i := rand.IntN(maxOpenOrders); i < len(db.open) {
		return db.advanceOrder(i)
	}
	return db.placeOrder(now)
}

func (db *shopDatabase) moveCustomer() rowChange {
	c := &db.customers[rand.IntN(len(db.customers))]
	before := *c
	c.Country = oneOf(shopHomes)
	return rowChange{Op: "u", Before: before, After: *c, topic: customersTopic, id: c.ID}
}

func (db *shopDatabase) placeOrder(now time.Time) rowChange {
	product := shopProducts[rand.IntN(len(shopProducts))]
	quantity := 1 + rand.IntN(3)
	db.lastOrder++
	o := orderRow{
		ID: db.lastOrder, CustomerID: db.customers[rand.IntN(len(db.customers))].ID, ProductID: product.ID,
		Quantity: quantity, Amount: product.Price * cents(quantity), Status: "placed", PlacedAt: shopTime(now),
	}
	db.open = append(db.open, o)
	return rowChange{Op: "c", After: o, topic: ordersTopic, id: o.ID}
}

// advanceOrder pays or deletes a placed order, and ships or refunds a paid one.
func (db *shopDatabase) advanceOrder(i int) rowChange {
	o := db.open[i]
	change := rowChange{Op: "u", Before: o, topic: ordersTopic, id: o.ID}
	succeeds := rand.IntN(10) > 0
	switch {
	case o.Status == "placed" && succeeds:
		db.open[i].Status = "paid"
		change.After = db.open[i]
		return change
	case o.Status == "placed":
		change.Op = "d"
	case succeeds:
		o.Status = "shipped"
		change.After = o
	default:
		o.Status = "refunded"
		change.After = o
	}
	last := len(db.open) - 1
	db.open[i] = db.open[last]
	db.open = db.open[:last]
	return change
}

// produceChanges sends a snapshot of the shop's tables, and then changes at a rate. The orders of earlier runs stay as
// they are.
func produceChanges(ctx context.Context, cl *kgo.Client, rate int) error {
	ends, err := kadm.NewClient(cl).ListEndOffsets(ctx, ordersTopic)
	if err != nil {
		return err
	}
	if err := ends.Error(); err != nil {
		return err
	}
	// Each order has taken at least one offset, so no earlier order has a higher ID.
	end, _ := ends.Lookup(ordersTopic, 0)
	db, changes := newShopDatabase(end.Offset)

	tick := time.NewTicker(50 * time.Millisecond)
	defer tick.Stop()
	began := time.Now()
	for sent := int64(0); ; {
		if err := sendChanges(ctx, cl, changes); err != nil {
			return err
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-tick.C:
		}
		now := time.Now()
		due := int64(now.Sub(began).Seconds() * float64(rate))
		changes = changes[:0]
		for ; sent < due && len(changes) < maxChangesPerSend; sent++ {
			changes = append(changes, db.change(now))
		}
	}
}

// maxChangesPerSend bounds the memory of a producer that cannot keep up with its rate.
const maxChangesPerSend = 10_000

func sendChanges(ctx context.Context, cl *kgo.Client, changes []rowChange) error {
	records := make([]*kgo.Record, len(changes))
	for i, c := range changes {
		record, err := c.record()
		if err != nil {
			return err
		}
		records[i] = record
	}
	return cl.ProduceSync(ctx, records...).FirstErr()
}
