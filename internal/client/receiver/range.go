package receiver

import (
	"encoding/json"
	"reflect"
	"slices"
)

// Range selects the rows of a table by the values of one column. It includes no row in which that is null.
type Range struct {
	Column    string     `json:"column"`
	Values    []string   `json:"values,omitempty"` // as the server writes them
	Intervals []Interval `json:"intervals,omitempty"`
}

// Interval has the values from From up to, but without, To. A bound is nil if there is none.
type Interval struct {
	From *string `json:"from"`
	To   *string `json:"to"`
}

// RangeFilter reports whether a Range includes rows. Its methods fail for a value that the declared type cannot hold, and
// are not safe for concurrent use.
type RangeFilter interface {
	// IncludesText takes the value of the range's column, which is nil for null.
	IncludesText(text []byte) (bool, error)
	// IncludesStored takes a row of the table's state.
	IncludesStored(key, row []byte) (bool, error)
}

// Add adds those values and intervals of another range that r does not list yet, and reports whether there were any.
// Copies of r stay as they are.
func (r *Range) Add(other *Range) (added bool) {
	for _, v := range other.Values {
		if !slices.Contains(r.Values, v) {
			r.Values = append(slices.Clip(r.Values), v)
			added = true
		}
	}
	for _, interval := range other.Intervals {
		if !slices.ContainsFunc(r.Intervals, func(own Interval) bool { return reflect.DeepEqual(own, interval) }) {
			r.Intervals = append(slices.Clip(r.Intervals), interval)
			added = true
		}
	}
	return added
}

// Encode returns the stored form of a range, which is empty for nil.
func (r *Range) Encode() string {
	if r == nil {
		return ""
	}
	b, _ := json.Marshal(r) //nolint:errchkjson // it has only strings
	return string(b)
}

// DecodeRange is the inverse of Range.Encode.
func DecodeRange(encoded string) (r *Range, err error) {
	if encoded != "" {
		err = json.Unmarshal([]byte(encoded), &r)
	}
	return r, err
}
