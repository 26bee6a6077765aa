// Package parquetrow converts rows from JSON objects to typed columns, and writes and reads them as Parquet.
package parquetrow

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
)

// Column is one field of the rows.
type Column struct {
	Name string
	Type Type // in CSV, only Fits uses it
	Elem Type // of a list
	// Scale is a Parquet decimal's number of fractional digits, from 0 to MaxScale. Values with more are rejected.
	Scale int
	// Precision is its number of digits, from Scale to the constant Precision. 0 stands for that constant.
	Precision int `json:",omitempty"`
}

func (c *Column) precision() int { return cmp.Or(c.Precision, Precision) }

// InMicroseconds returns c with TypeTimestampMicros in place of TypeTimestamp.
func (c Column) InMicroseconds() Column {
	return Replacing(c, TypeTimestamp, TypeTimestampMicros)
}

// Replacing returns c with another type in place of its own or that of its elements.
func Replacing(c Column, old, with Type) Column {
	if c.Type == old {
		c.Type = with
	}
	if c.Elem == old {
		c.Elem = with
	}
	return c
}

// Type is the type of a Parquet column. Its values may be null, unless its Field is Required.
type Type uint8

// The types, with their JSON representations.
const (
	TypeBool      Type = iota
	TypeInt            // of 64 bits
	TypeUint           // of 64 bits
	TypeFloat          // a number, "NaN", "+Inf" or "-Inf"
	TypeDecimal        // a string or a number
	TypeString         //
	TypeBytes          // base64
	TypeTimestamp      // RFC 3339
	TypeJSON           // any value, stored as its JSON text
	TypeList           // an array of Elem, which must not be a list
	// TypeTimestampMicros is like TypeTimestamp, but is stored in microseconds, which cover the years 1 to 9999.
	TypeTimestampMicros
	// TypeJSONText is TypeJSON, but a string holds the text of the document. JSON's null can then differ from a null.
	TypeJSONText
	// TypeDate is a day, such as "2026-01-31".
	TypeDate
	// TypeLocalTimestamp is like TypeTimestampMicros, but has no time zone: readers in any zone see its time in UTC.
	TypeLocalTimestamp
	// TypeInt16, TypeInt32 and TypeFloat32 are like TypeInt and TypeFloat, with fewer bits.
	TypeInt16
	TypeInt32
	TypeFloat32
	// TypeUUID is a text such as "123e4567-e89b-12d3-a456-426614174000".
	TypeUUID
	// TypeTime is a time of day without a zone, such as "15:04:05.999999".
	TypeTime
)

var typeNames = [...]string{
	"bool", "int", "uint", "float", "decimal", "string", "bytes", "timestamp", "json", "list", "timestamp_us", "json text",
	"date", "local timestamp", "int16", "int32", "float32", "uuid", "time",
}

func (t Type) String() string { return typeNames[t] }

// bits returns the width of an integer type.
func (t Type) bits() int {
	switch t {
	case TypeInt16:
		return 16
	case TypeInt32:
		return 32
	default:
		return 64
	}
}

func (t Type) isTimestamp() bool {
	return t == TypeTimestamp || t == TypeTimestampMicros || t == TypeLocalTimestamp
}

// A Parquet decimal has at most Precision digits, Scale of them after the point.
const (
	Precision    = 38
	MaxScale     = Precision
	DefaultScale = 9
)

// HasKnownType reports whether the type of a column is valid.
func HasKnownType(c Column) bool {
	return int(max(c.Type, c.Elem)) < len(typeNames) && c.Elem != TypeList
}

// CheckColumns validates the columns of a row.
func CheckColumns(columns []Column) error {
	if len(columns) == 0 {
		return errors.New("the rows have no fields")
	}
	for i, c := range columns {
		switch {
		case slices.ContainsFunc(columns[:i], func(d Column) bool { return d.Name == c.Name }):
			return fmt.Errorf("two fields are named %s", c.Name)
		case c.Scale < 0 || c.Scale > MaxScale:
			return fmt.Errorf("scale: %d is not within 0 and %d", c.Scale, MaxScale)
		case c.precision() < max(c.Scale, 1) || c.Precision > Precision:
			return fmt.Errorf("precision: %d is not within the scale and %d", c.Precision, Precision)
		}
	}
	return nil
}
