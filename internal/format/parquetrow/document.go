package parquetrow

import (
	"bytes"
	"encoding/base64"
	"encoding/hex"
	"errors"
	"fmt"
	"math"
	"strconv"
	"time"

	"github.com/parquet-go/parquet-go"

	"github.com/tridentd/tridentd/decimal"
	"github.com/tridentd/tridentd/internal/base/mem"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/format/jsonscan"
)

// Document extracts the columns of a row from its JSON object. It is not safe for concurrent use.
type Document struct {
	// Fields has the JSON of each column, after Read.
	Fields []jsonscan.Field

	columns []Field
	scan    *jsonscan.Scanner
	row     parquet.Row
	bytes   []byte // the content of the row's values that the JSON does not hold literally
}

// NewDocument returns a reader of some columns.
func NewDocument(columns []Field) *Document {
	names := make([]string, len(columns))
	for i := range columns {
		names[i] = columns[i].Name
	}
	return &Document{columns: columns, scan: jsonscan.New(names), Fields: make([]jsonscan.Field, len(names))}
}

// Read scans a row into d.Fields, which then share memory with doc.
func (d *Document) Read(doc []byte) error {
	if doc == nil {
		return errors.New("the value is null, and not an object")
	}
	d.bytes = d.bytes[:0]
	return d.scan.Scan(doc, d.Fields)
}

// Text returns the unescaped content of a JSON string. The result is valid until the next row is read.
func (d *Document) Text(f jsonscan.Field) ([]byte, error) {
	if !f.Escaped {
		return f.Raw, nil
	}
	return d.added(jsonscan.Unescape(d.bytes, f.Raw))
}

// added takes the result of appending to d.bytes, and returns the appended part.
func (d *Document) added(all []byte, err error) ([]byte, error) {
	if err != nil {
		return nil, err
	}
	start := len(d.bytes)
	d.bytes = all
	return all[start:], nil
}

// IsNull reports whether a field is null or missing.
func IsNull(f jsonscan.Field) bool { return f.Kind == jsonscan.Null || f.Kind == jsonscan.Missing }

// Row converts a JSON object. The result shares memory with doc, and is valid until the next row is read.
func (d *Document) Row(doc []byte) (parquet.Row, error) {
	if err := d.Read(doc); err != nil {
		return nil, err
	}
	d.row = d.row[:0]
	for i := range d.columns {
		if err := d.appendColumn(i); err != nil {
			return nil, fmt.Errorf("field %s: %w", d.columns[i].Name, err)
		}
	}
	return d.row, nil
}

// ErrRequired reports a null where a Field does not allow one.
var ErrRequired = errors.New("the column does not allow nulls")

func (d *Document) appendColumn(at int) error {
	c, f := &d.columns[at], d.Fields[at]
	switch {
	case IsNull(f) && c.Required:
		return ErrRequired
	case IsNull(f):
		d.row = append(d.row, parquet.NullValue().Level(0, levelNull, at))
		return nil
	case c.Type == TypeList && f.Kind == jsonscan.Array:
		return d.appendList(at)
	}
	v, err := d.scalar(f, c, c.Type)
	d.row = append(d.row, v.Level(0, levelPresent, at))
	return err
}

func (d *Document) appendList(at int) (failed error) {
	c := &d.columns[at]
	count := 0
	jsonscan.Elements(d.Fields[at].Raw, func(e jsonscan.Field) bool {
		v, level := parquet.NullValue(), levelNullElement
		if !IsNull(e) {
			level = levelElement
			v, failed = d.scalar(e, c, c.Elem)
		} else if c.ElemRequired {
			failed = ErrRequired
		}
		if failed != nil {
			failed = fmt.Errorf("element %d: %w", count, failed)
			return false
		}
		d.row = append(d.row, v.Level(min(count, 1), level, at))
		count++
		return true
	})
	if count == 0 {
		d.row = append(d.row, parquet.NullValue().Level(0, levelPresent, at))
	}
	return failed
}

// scalar converts a value that is not null.
func (d *Document) scalar(f jsonscan.Field, c *Field, t Type) (parquet.Value, error) {
	isNumber := f.Kind == jsonscan.Number || f.Kind == jsonscan.Float
	switch t {
	case TypeJSON:
		if f.Kind != jsonscan.String {
			return parquet.ByteArrayValue(f.Raw), nil
		}
		quoted, err := d.added(append(append(append(d.bytes, '"'), f.Raw...), '"'), nil)
		return parquet.ByteArrayValue(quoted), err
	case TypeJSONText:
		if f.Kind != jsonscan.String {
			return parquet.ByteArrayValue(f.Raw), nil
		}
		return d.ofText(f, c, TypeString)
	case TypeBool:
		if f.Kind == jsonscan.True || f.Kind == jsonscan.False {
			return parquet.BooleanValue(f.Kind == jsonscan.True), nil
		}
	case TypeInt, TypeInt16, TypeInt32, TypeUint:
		if f.Kind == jsonscan.Number {
			return integerOf(f.Raw, t)
		}
	case TypeFloat, TypeFloat32:
		if isNumber || f.Kind == jsonscan.String {
			return floatOf(f, t)
		}
	case TypeDecimal:
		if isNumber || f.Kind == jsonscan.String {
			return d.ofText(f, c, t)
		}
	case TypeString, TypeBytes, TypeTimestamp, TypeTimestampMicros, TypeLocalTimestamp, TypeDate, TypeUUID, TypeTime:
		if f.Kind == jsonscan.String {
			return d.ofText(f, c, t)
		}
	case TypeList:
	}
	return parquet.Value{}, wrongKind(f, t)
}

func wrongKind(f jsonscan.Field, t Type) error { return fmt.Errorf("%s is no %s", f.Kind, t) }

func integerOf(text []byte, t Type) (parquet.Value, error) {
	if t == TypeUint {
		n, err := strconv.ParseUint(mem.Text(text), 10, 64)
		if err != nil {
			return parquet.Value{}, fmt.Errorf("%s is beyond 64 bits without a sign", text)
		}
		return parquet.Int64Value(int64(n)), nil // Parquet stores the same bits in an INT64
	}
	n, ok := jsonscan.ParseInt(text)
	switch {
	case !ok || t == TypeInt16 && n != int64(int16(n)) || t == TypeInt32 && n != int64(int32(n)):
		return parquet.Value{}, fmt.Errorf("%s is beyond %d bits", text, t.bits())
	case t == TypeInt:
		return parquet.Int64Value(n), nil
	}
	return parquet.Int32Value(int32(n)), nil
}

func floatOf(f jsonscan.Field, t Type) (parquet.Value, error) {
	var n float64
	switch {
	case f.Kind != jsonscan.String:
		var ok bool
		n, ok = jsonscan.ParseFloat(f.Raw)
		if !ok || t == TypeFloat32 && math.IsInf(float64(float32(n)), 0) {
			return parquet.Value{}, fmt.Errorf("%s is beyond the floats", f.Raw)
		}
	case string(f.Raw) == "NaN":
		n = math.NaN()
	case string(f.Raw) == "+Inf":
		n = math.Inf(1)
	case string(f.Raw) == "-Inf":
		n = math.Inf(-1)
	default:
		return parquet.Value{}, wrongKind(f, t)
	}
	if t == TypeFloat32 {
		return parquet.FloatValue(float32(n)), nil
	}
	return parquet.DoubleValue(n), nil
}

func (d *Document) ofText(f jsonscan.Field, c *Field, t Type) (parquet.Value, error) {
	text, err := d.Text(f)
	switch {
	case err != nil:
		return parquet.Value{}, err
	case t == TypeString:
		return parquet.ByteArrayValue(text), nil
	case t == TypeBytes:
		b, err := d.added(base64.StdEncoding.AppendDecode(d.bytes, text))
		return parquet.ByteArrayValue(b), err
	case t == TypeDecimal:
		return d.decimalOf(text, c)
	case t == TypeUUID:
		return d.uuidOf(text)
	case t == TypeTime:
		return timeOfDay(text)
	case string(text) == "infinity":
		return infinity(1, c, t)
	case string(text) == "-infinity":
		return infinity(-1, c, t)
	case t == TypeDate:
		return daysOf(text)
	}
	return timestampOf(text, c, t)
}

func (d *Document) decimalOf(text []byte, c *Field) (parquet.Value, error) {
	if string(text) == "NaN" {
		return parquet.Value{}, errors.New("a decimal in Parquet cannot be NaN; cast it to text, or replace it with nullif()")
	}
	n, err := decimal.ParseBytes(text)
	if err != nil {
		return parquet.Value{}, err
	}
	b, err := d.added(appendUnscaled(d.bytes, n, c.precision(), c.Scale))
	return parquet.FixedLenByteArrayValue(b), err
}

func (d *Document) uuidOf(text []byte) (parquet.Value, error) {
	const uuidBytes = 16
	all := d.bytes
	var err error
	for group := range bytes.SplitSeq(text, []byte("-")) {
		if err == nil {
			all, err = hex.AppendDecode(all, group)
		}
	}
	b, err := d.added(all, err)
	if err != nil || len(b) != uuidBytes {
		return parquet.Value{}, fmt.Errorf("%q is not a UUID", text)
	}
	return parquet.FixedLenByteArrayValue(b), nil
}

// timeOfDay returns a time as the number of microseconds since midnight.
func timeOfDay(text []byte) (parquet.Value, error) {
	at, err := time.Parse(time.TimeOnly, mem.Text(text))
	if err != nil || at.Nanosecond()%1000 != 0 {
		return parquet.Value{}, fmt.Errorf("%q is not a time of day in microseconds, before 24:00:00", text)
	}
	midnight := time.Date(0, time.January, 1, 0, 0, 0, 0, time.UTC)
	return parquet.Int64Value(at.Sub(midnight).Microseconds()), nil
}

// infinity returns an infinite time or date, as DuckDB writes and reads it.
func infinity(sign int32, c *Field, t Type) (parquet.Value, error) {
	switch {
	case c.isIceberg():
		return parquet.Value{}, errors.New("a time or a date in Iceberg cannot be infinite; replace it with nullif()")
	case t == TypeDate:
		return parquet.Int32Value(sign * math.MaxInt32), nil
	}
	return parquet.Int64Value(int64(sign) * math.MaxInt64), nil
}

func timestampOf(text []byte, c *Field, t Type) (parquet.Value, error) {
	at, err := value.ParseTime(time.RFC3339Nano, mem.Text(text))
	switch {
	case err != nil:
		return parquet.Value{}, fmt.Errorf("%q is no time of RFC 3339", text)
	case t == TypeTimestamp:
		nanos, err := value.Nanos(at)
		if err != nil {
			err = phrase.Errorf("%w of a nanosecond column; %s", err,
				phrase.Set(phrase.Option("time_unit", "us").InGo("filesink.Target.Microseconds")))
		}
		return parquet.Int64Value(nanos), err
	case at.Nanosecond()%1000 == 0:
		return parquet.Int64Value(at.UnixMicro()), nil
	case c.isIceberg():
		return parquet.Value{}, fmt.Errorf("time %s has a fraction of a microsecond; round it", text)
	}
	return parquet.Value{}, phrase.Errorf("time %s has a fraction of a microsecond; round it, or %s", string(text),
		phrase.Set(phrase.Option("time_unit", "ns").InGo("filesink.Target.Nanoseconds")))
}

// daysOf returns a date as the number of days since 1970.
func daysOf(date []byte) (parquet.Value, error) {
	const secondsPerDay = 24 * 60 * 60
	at, err := value.ParseTime(time.DateOnly, mem.Text(date))
	if err != nil {
		return parquet.Value{}, fmt.Errorf("%q is not a date in the years 1 to 9999", date)
	}
	return parquet.Int32Value(int32(at.Unix() / secondsPerDay)), nil
}
