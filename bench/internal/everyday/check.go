package everyday

import (
	"bytes"
	"encoding/json"
	"fmt"
	"math/big"

	"github.com/cespare/xxhash/v2"
)

// Row has the columns of all jobs' results. Those that a job does not write are zero.
type Row struct {
	ID, Customer, Product, Region, Channel string
	Orders, Buyers                         int64
	Cents, Spent                           Whole
	Gross                                  Hundredths
	At, Began                              Millis
	WindowStart                            Millis `json:"window_start"`
}

// Whole is a decimal number without a fraction.
type Whole int64

// Hundredths is a decimal number with two places.
type Hundredths int64

// UnmarshalJSON implements json.Unmarshaler.
func (w *Whole) UnmarshalJSON(text []byte) error { return parseDecimal((*int64)(w), text, 1) }

// UnmarshalJSON implements json.Unmarshaler.
func (h *Hundredths) UnmarshalJSON(text []byte) error { return parseDecimal((*int64)(h), text, 100) }

// parseDecimal reads a number exactly, and multiplies it by scale. tridentd writes decimals as strings, and Flink
// writes 12500.00 as 1.25E+4.
func parseDecimal(to *int64, text []byte, scale int64) error {
	n, ok := new(big.Rat).SetString(string(bytes.Trim(text, `"`)))
	if ok {
		n.Mul(n, big.NewRat(scale, 1))
	}
	if !ok || !n.IsInt() || !n.Num().IsInt64() {
		return fmt.Errorf("%s is not a multiple of 1/%d", text, scale)
	}
	*to = n.Num().Int64()
	return nil
}

// Checksum identifies rows in any order. A row that occurs twice counts twice.
type Checksum struct {
	Rows int64
	Sum  uint64 // of the rows' hashes
}

func (c *Checksum) add(r Row) {
	c.Rows++
	c.Sum += xxhash.Sum64(fmt.Appendf(nil, "%q %q %q %q %q %d %d %d %d %d %d %d %d",
		r.ID, r.Customer, r.Product, r.Region, r.Channel, r.Cents, r.Orders, r.Buyers, r.Spent, r.Gross,
		r.At, r.Began, r.WindowStart))
}

// Output sums up the records that a run has written.
type Output struct {
	Checksum
	// Bytes is the sum of the hashes of the records' values. Unlike the checksum, it depends on their notation.
	Bytes uint64
}

// Add adds the value of a record.
func (o *Output) Add(value []byte) error {
	var row Row
	dec := json.NewDecoder(bytes.NewReader(value))
	dec.DisallowUnknownFields()
	if err := dec.Decode(&row); err != nil {
		return fmt.Errorf("the output has the row %s: %w", value, err)
	}
	o.add(row)
	o.Bytes += xxhash.Sum64(value)
	return nil
}

// Check fails unless the output has exactly the expected rows.
func (o *Output) Check(want Checksum) error {
	switch {
	case o.Rows != want.Rows:
		return fmt.Errorf("wrong result: the output has %d rows, but the model has %d", o.Rows, want.Rows)
	case o.Sum != want.Sum:
		return fmt.Errorf("wrong result: some of the output's %d rows differ from the model's", o.Rows)
	}
	return nil
}
