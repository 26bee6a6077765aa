package everyday

import (
	"fmt"
	"time"
)

// Record is a Customer, an Order or a Payment.
type Record interface {
	// Message returns the record's topic without a prefix, its key, and its value in JSON.
	Message() (topic, key string, value []byte)
}

// Customer is a record of the topic customers.
type Customer struct{ ID, Region string }

// Order is a record of the topic orders.
type Order struct {
	ID, Customer, Product, Channel string
	Cents                          Whole
	At                             Millis
}

// Payment is a record of the topic payments.
type Payment struct {
	Order string
	Cents Whole
	At    Millis
}

// Message implements Record.
func (c Customer) Message() (topic, key string, value []byte) {
	return "customers", c.ID, fmt.Appendf(nil, `{"id":"%s","region":"%s"}`, c.ID, c.Region)
}

// Message implements Record.
func (o Order) Message() (topic, key string, value []byte) {
	const format = `{"id":"%s","customer":"%s","product":"%s","cents":%d,"channel":"%s","at":"%s"}`
	return "orders", o.Customer, fmt.Appendf(nil, format, o.ID, o.Customer, o.Product, o.Cents, o.Channel, o.At)
}

// Message implements Record.
func (p Payment) Message() (topic, key string, value []byte) {
	const format = `{"order_id":"%s","cents":%d,"method":"card","at":"%s"}`
	return "payments", p.Order, fmt.Appendf(nil, format, p.Order, p.Cents, p.At)
}

// Millis is a time in milliseconds since 1970, or a duration in milliseconds.
type Millis int64

const minute Millis = 60_000

func (m Millis) String() string {
	return time.UnixMilli(int64(m)).UTC().Format("2006-01-02T15:04:05.000Z")
}

// UnmarshalText reads a time in RFC 3339. Flink writes the bounds of windows without a zone, which then is UTC.
func (m *Millis) UnmarshalText(text []byte) error {
	t, err := time.Parse(time.RFC3339, string(text))
	if err != nil {
		t, err = time.Parse("2006-01-02T15:04:05", string(text))
	}
	if err != nil || t.Nanosecond()%1e6 != 0 {
		return fmt.Errorf("%q is not a time in whole milliseconds", text)
	}
	*m = Millis(t.UnixMilli())
	return nil
}
