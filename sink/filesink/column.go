package filesink

import "github.com/tridentd/tridentd/internal/format/parquetrow"

// Column is one field of the rows. It has a Name and a Type, and a list also has the type Elem. A Parquet decimal has
// Precision digits, or 38 if that is 0. Scale of them follow the point, and a value with more is rejected.
// InMicroseconds returns the column with TypeTimestampMicros in place of TypeTimestamp.
type Column = parquetrow.Column

// Type is the type of a Parquet column. All types are nullable. String returns its name.
type Type = parquetrow.Type

// The types, with their JSON representations.
const (
	TypeBool      = parquetrow.TypeBool
	TypeInt       = parquetrow.TypeInt     // of 64 bits
	TypeUint      = parquetrow.TypeUint    // of 64 bits
	TypeFloat     = parquetrow.TypeFloat   // a number, "NaN", "+Inf" or "-Inf"
	TypeDecimal   = parquetrow.TypeDecimal // a string or a number
	TypeString    = parquetrow.TypeString
	TypeBytes     = parquetrow.TypeBytes     // base64
	TypeTimestamp = parquetrow.TypeTimestamp // RFC 3339
	TypeJSON      = parquetrow.TypeJSON      // any value, stored as its JSON text
	TypeList      = parquetrow.TypeList      // an array of Elem, which must not be a list
	// TypeTimestampMicros is like TypeTimestamp, but is stored in microseconds, which cover the years 1 to 9999.
	TypeTimestampMicros = parquetrow.TypeTimestampMicros
	// TypeJSONText is TypeJSON, but a string holds the text of the document. JSON's null can then differ from a null.
	TypeJSONText = parquetrow.TypeJSONText
	// TypeDate is a day, such as "2026-01-31".
	TypeDate = parquetrow.TypeDate
	// TypeLocalTimestamp is like TypeTimestampMicros, but has no time zone: readers in any zone see its time in UTC.
	TypeLocalTimestamp = parquetrow.TypeLocalTimestamp
	// TypeInt16, TypeInt32 and TypeFloat32 are like TypeInt and TypeFloat, with fewer bits.
	TypeInt16   = parquetrow.TypeInt16
	TypeInt32   = parquetrow.TypeInt32
	TypeFloat32 = parquetrow.TypeFloat32
	// TypeUUID is a text such as "123e4567-e89b-12d3-a456-426614174000".
	TypeUUID = parquetrow.TypeUUID
	// TypeTime is a time of day without a zone, such as "15:04:05.999999".
	TypeTime = parquetrow.TypeTime
)

// A Parquet decimal has at most Precision digits, Scale of them after the point.
const (
	Precision    = parquetrow.Precision
	MaxScale     = parquetrow.MaxScale
	DefaultScale = parquetrow.DefaultScale
)
