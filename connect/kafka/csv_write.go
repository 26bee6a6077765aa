package kafka

import (
	"errors"
	"fmt"
	"math"
	"reflect"
	"slices"
	"time"

	"github.com/tridentd/tridentd/codec"
	"github.com/tridentd/tridentd/internal/base/timefmt"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/format/csvscan"
	"github.com/tridentd/tridentd/internal/format/delimited"
	"github.com/tridentd/tridentd/internal/format/jsonscan"
)

// Writer implements codec.Encoder. It fails if the format has a setting under which its records would be misread.
func (f CSVFormat[T]) Writer(string) (codec.Encode[T], codec.Head, error) {
	if err := f.Err(); err != nil {
		return nil, nil, err
	}
	d := f.dialect()
	if d.Decimal == ',' || d.Quotes == csvscan.NoQuotes || d.Backslash || d.Trim {
		return nil, nil, errors.New("kafka.CSV writes standard CSV: give the sink a format without Decimal, Quotes, Escape and Spaces")
	}
	toJSON, err := codec.EncodeJSON[T]()
	if err != nil {
		return nil, nil, err
	}
	w := &csvWriter[T]{toJSON: toJSON, header: csvscan.NewHeader(f.columns), columns: len(f.columns), separator: d.Sep()}
	w.numbers = numberFieldsOf[T](w.header)
	return w.write, nil, nil
}

// KeyWriter implements KeyFormat.
func (f CSVFormat[T]) KeyWriter(topic string) (codec.Encode[T], codec.Head, error) {
	return f.Writer(topic)
}

// csvWriter takes the cells of a row from its JSON, except for the values that JSON lacks or spells differently.
type csvWriter[T any] struct {
	toJSON    codec.Encode[T]
	numbers   []numberField
	header    csvscan.Header
	columns   int
	separator byte
}

func (w *csvWriter[T]) write(dst []byte, v T) ([]byte, error) {
	texts := make([][]byte, w.columns) // nil for null
	row := reflect.ValueOf(&v).Elem()
	for i := range w.numbers {
		f := &w.numbers[i]
		field, isSet := f.valueIn(row)
		var text []byte
		var err error
		switch {
		case !isSet:
		case f.unit != 0:
			text, err = epochText(*field.Addr().Interface().(*time.Time), f.unit)
		case math.IsInf(field.Float(), 0) || math.IsNaN(field.Float()):
			text = delimited.AppendFloat(nil, field.Float())
			field.SetZero() // so that the row can be written as JSON
		}
		if err != nil {
			return nil, fmt.Errorf("field %s: %w", f.name, err)
		}
		if f.cell >= 0 {
			texts[f.cell] = text
		}
	}
	object, err := w.toJSON(nil, v)
	if err != nil {
		return nil, err
	}
	jsonscan.Members(object, func(name, field jsonscan.Field) bool {
		if i := w.header.Find(string(name.Raw)); i >= 0 && texts[i] == nil {
			texts[i] = textOf(field)
		}
		return true
	})
	if dst == nil {
		dst = []byte{} // a row with one empty cell is not null
	}
	for i, text := range texts {
		if i > 0 {
			dst = append(dst, w.separator)
		}
		if text != nil {
			dst = delimited.AppendCell(dst, text, w.separator)
		}
	}
	return dst, nil
}

// numberField is a float, or a time with a unit.
type numberField struct {
	name  string
	cell  int           // negative if the records have none for it
	unit  time.Duration // zero for a float
	value []int         // the path of the field, or of V in a codec.Null
	valid []int         // the path of Valid in a codec.Null; nil for any other field
}

// numberFieldsOf finds those fields of T.
func numberFieldsOf[T any](header csvscan.Header) (all []numberField) {
	fields, _ := codec.Fields[T]() // a T with its own marshaler has none
	for _, f := range fields {
		declared := reflect.TypeFor[T]().FieldByIndex(f.Index)
		number := numberField{name: f.Name, cell: header.Find(f.Name), value: f.Index}
		if f.Type == reflect.TypeFor[time.Time]() && declared.Tag.Get("json") != "-" {
			number.unit = timefmt.Units[declared.Tag.Get("trident_unit")]
		}
		if number.unit == 0 && !reflect.Zero(f.Type).CanFloat() {
			continue
		}
		if declared.Type != f.Type { // a codec.Null
			inner, _ := declared.Type.FieldByName("V")
			valid, _ := declared.Type.FieldByName("Valid")
			number.value = slices.Concat(f.Index, inner.Index)
			number.valid = slices.Concat(f.Index, valid.Index)
		}
		all = append(all, number)
	}
	return all
}

// valueIn returns the field of a row, or what it holds if it is a codec.Null.
func (f *numberField) valueIn(row reflect.Value) (_ reflect.Value, isSet bool) {
	return row.FieldByIndex(f.value), f.valid == nil || row.FieldByIndex(f.valid).Bool()
}

// epochText returns a time as a number of units.
func epochText(t time.Time, unit time.Duration) ([]byte, error) {
	at, err := value.FromTime(t)
	if err != nil {
		return nil, err
	}
	return delimited.AppendEpoch(nil, at.Instant(), unit)
}

// textOf returns the text of a JSON value, or nil for null.
func textOf(field jsonscan.Field) []byte {
	switch field.Kind {
	case jsonscan.Null:
		return nil
	case jsonscan.String:
		text, _ := jsonscan.Unescape([]byte{}, field.Raw) // our own encoder wrote it, so it is valid
		return text
	default:
		return field.Raw
	}
}
