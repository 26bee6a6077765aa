package parquetrow

import (
	"slices"
	"sync"

	"github.com/tridentd/tridentd/internal/base/vec"
)

// Fits returns a function that checks whether a row can be written, or nil if every row with the columns' types can.
func Fits(columns []Column) func(row []byte) error {
	toCheck := slices.DeleteFunc(FieldsOf(columns), func(f Field) bool {
		t := f.Scalar()
		return t != TypeDecimal && t != TypeDate && t != TypeUUID && t != TypeTime && !t.isTimestamp()
	})
	if len(toCheck) == 0 {
		return nil
	}
	return Checker(toCheck)
}

// Checker returns a function that converts a row, and only reports the error. It is safe for concurrent use.
func Checker(columns []Field) func(row []byte) error {
	pool := sync.Pool{New: func() any { return NewDocument(columns) }}
	return func(row []byte) error {
		d := pool.Get().(*Document)
		defer pool.Put(d)
		_, err := d.Row(row)
		return err
	}
}

// SurelyFits reports whether a value is known to pass a Checker once it is written as JSON. It is much quicker than the
// Checker, and recognizes only the most common values.
func (f *Field) SurelyFits(values *vec.Column, i int) bool {
	const nanosPerMicro = 1000
	if values.IsNull(i) {
		return !f.Required
	}
	switch kind := values.Type.Kind; {
	case kind == vec.Int:
		return f.Type == TypeInt
	case kind == vec.String:
		return f.Type == TypeString
	case kind == vec.Time && (f.Type == TypeTimestampMicros || f.Type == TypeLocalTimestamp):
		at := values.Instant(i)
		return at.Era == 0 && at.Nanos%nanosPerMicro == 0
	case kind == vec.Decimal && f.Type == TypeDecimal:
		_, fits := smallUnscaled(values.Dec[i], f.precision(), f.Scale)
		return fits
	}
	return false
}
