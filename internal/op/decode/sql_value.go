package decode

import (
	"encoding/binary"
	"encoding/hex"
	"fmt"
	"math"

	"github.com/tridentd/tridentd/decimal"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/compile/sqlfunc"
	"github.com/tridentd/tridentd/internal/format/pgtext"
)

// setValue stores a value of a format that has types in row i of a column. The format has marked the strings that are the
// text of a JSON document (jsonvalue.MarkText), and has spelled out the durations whose unit it knows.
func (r *sqlReader) setValue(c *vec.Column, i int, v value.Value) error {
	switch {
	case !r.array, v.IsNull():
		return explainNullValue(r.setScalarValue(c, i, v), v, r)
	case v.Kind() == value.String:
		return explainNull(r.setText(c, i, vec.Raw(v.Str())), v.Str(), r)
	case v.Kind() != value.List:
		return fmt.Errorf("expected an array, found %s", vec.Type{Kind: vec.KindOf(v)}.Article())
	}
	r.beginArray()
	for _, e := range v.List() {
		if e.Kind() == value.List && !r.typ.IsDocument() {
			return pgtext.ErrDimensions
		}
		if err := r.addElement(r.setScalarValue(&r.element, 0, e)); err != nil {
			return err
		}
	}
	return r.endArray(c, i)
}

func (r *sqlReader) setScalarValue(c *vec.Column, i int, v value.Value) error {
	if hasNoText := !v.IsNull() && v.Kind() != value.String && v.Kind() != value.Bytes; hasNoText && r.typ.IsOpaque() {
		return c.SetValue(i, value.StringOf(v.String()))
	}
	switch to := c.Type.Kind; v.Kind() {
	case value.String:
		if r.readsText(v, to) {
			return r.setScalarText(c, i, vec.Raw(v.Str()))
		}
	case value.Bytes:
		if to != vec.Bytes {
			return r.setBinary(c, i, v)
		}
	case value.Int, value.Float, value.Decimal:
		if r.takesDurations() && v.Kind() == value.Int {
			return r.setDuration(c, i, v.Int())
		}
		if to == vec.Time && v.Kind() == value.Int {
			if err := r.checkInteger(v.Int()); err != nil {
				return err
			}
		}
		var err error
		if v, err = sameNumber(v, to); err != nil {
			return err
		}
	default:
	}
	return r.inSQL(SetValue(c, i, v))
}

// readsText reports whether a string is the text of a value of the column's type.
func (r *sqlReader) readsText(v value.Value, to vec.Kind) bool {
	switch to {
	case vec.Any:
		return v.IsJSON()
	case vec.Bytes:
		return r.isHexBytea(vec.Raw(v.Str()))
	case vec.Int, vec.Float:
		return !r.changes || r.array // without a schema, Debezium's 1234 may be another number in base64
	default:
		return true
	}
}

// setBinary stores bytes in a column of another type than bytea.
func (r *sqlReader) setBinary(c *vec.Column, i int, v value.Value) error {
	switch b := v.Bytes(); {
	case r.typ == sqlfunc.Text, r.typ == sqlfunc.Char, r.typ.IsDocument(), r.typ.IsEnum(), r.typ.IsOpaque():
		// Some writers of Parquet do not annotate their strings. Debezium sends the text of an unknown type as bytes.
		return r.setScalarText(c, i, b)
	case r.typ == sqlfunc.UUID && len(b) == 16:
		text, err := pgtext.ParseUUID(hex.EncodeToString(b))
		if err != nil {
			return err
		}
		return c.SetValue(i, value.StringOf(text))
	case r.typ == sqlfunc.Interval && len(b) == 12: // Avro's duration and Parquet's INTERVAL
		part := func(n int) int64 { return int64(binary.LittleEndian.Uint32(b[4*n:])) }
		length := pgtext.Interval{Months: part(0), Days: part(1), Micros: part(2) * 1000}
		if err := length.Check(); err != nil {
			return err
		}
		return c.SetValue(i, value.StringOf(length.String()))
	}
	return SetValue(c, i, v)
}

// sameNumber converts a number to another kind of number, and fails if that has no equal value. A float stands for its
// shortest decimal text. It returns v if the kind is not that of a number, or is the kind of v.
func sameNumber(v value.Value, to vec.Kind) (value.Value, error) {
	switch from := vec.KindOf(v); {
	case to == vec.Int && from == vec.Float:
		if f := v.Float(); f == math.Trunc(f) && f >= -1<<63 && f < 1<<63 {
			return value.IntOf(int64(f)), nil
		}
		return v, fmt.Errorf("%s is not an integer of 64 bits", v)
	case to == vec.Int && from == vec.Decimal:
		if n, whole := v.Decimal().Int64(); whole {
			return value.IntOf(n), nil
		}
		return v, fmt.Errorf("%s is not an integer of 64 bits", v)
	case to == vec.Decimal && from == vec.Float:
		if math.IsNaN(v.Float()) {
			return value.DecimalOf(decimal.NaN()), nil
		}
		if math.IsInf(v.Float(), 0) {
			return v, pgtext.ErrNotFinite
		}
		d, err := decimal.FromFloat(v.Float())
		return value.DecimalOf(d), err
	case to == vec.Float && from == vec.Int:
		if f := value.FloatOf(float64(v.Int())); value.Compare(f, v) == 0 {
			return f, nil
		}
	case to == vec.Float && from == vec.Decimal:
		f := v.Decimal().Float64()
		if back, err := decimal.FromFloat(f); err == nil && back.Cmp(v.Decimal()) == 0 {
			return value.FloatOf(f), nil
		}
		return v, fmt.Errorf("%s has more digits than a float holds", v)
	}
	return v, nil
}
