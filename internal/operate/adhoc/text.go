package adhoc

import (
	"bytes"
	"slices"
	"time"

	"github.com/tridentd/tridentd/internal/base/sqltype"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/compile/sqlfunc"
	"github.com/tridentd/tridentd/internal/lang/sql/sqlquery"
	"github.com/tridentd/tridentd/internal/operate/pgvalue"
	"github.com/tridentd/tridentd/internal/runtime/query"
	"github.com/tridentd/tridentd/state"
)

// texts spells rows with the encoders of PostgreSQL's protocol, so that they look the same as in psql.
type texts struct {
	types    []sqlfunc.Type
	codec    pgvalue.Codec
	encoders []pgvalue.Encoder
	buf      []byte
}

func newTexts(types []sqlfunc.Type, locale sqlfunc.Locale) *texts {
	t := &texts{types: types, codec: pgvalue.Codec{Zone: locale.Location()}}
	for _, typ := range types {
		t.encoders = append(t.encoders, t.codec.Encoder(typ, false))
	}
	return t
}

// Types implements query.Texts.
func (t *texts) Types() (all []string) {
	for _, typ := range t.types {
		all = append(all, typ.String())
	}
	return all
}

// textOf returns the text of a value in the form typed.
func (t *texts) textOf(column int, v value.Value) value.Value {
	if v.IsNull() {
		return v
	}
	text, err := t.encoders[column](t.buf[:0], v)
	if err != nil { // the text is not UTF-8, which only the protocol demands
		text = value.AppendText(t.buf[:0], v)
	}
	t.buf = text
	return value.StringOf(string(text))
}

// storedTexts is the query.Texts of a table or a view.
type storedTexts struct {
	*texts
	columns []state.Column // as they are stored
}

// NewTexts returns the query.Texts of a table that has SQL types.
func NewTexts(t *query.Table) query.Texts {
	declared := relationOf(t).Columns
	columns := query.Columns(t.Schema)
	var types []sqlfunc.Type
	for _, c := range columns {
		typ := sqltype.OfColumn(storedType(c)) // a table with duplicate rows has a key that is not declared
		if i := slices.IndexFunc(declared, func(d sqlquery.Column) bool { return d.Name == c.Name }); i >= 0 {
			typ = declared[i].Type
		}
		types = append(types, typ)
	}
	return storedTexts{newTexts(types, sqlfunc.Locale{Zone: t.TimeZone()}), columns}
}

// TextOf implements query.TextOf.
func TextOf(v value.Value, t sqlfunc.Type, zone string) string {
	row := []value.Value{v}
	storedTexts{texts: newTexts([]sqlfunc.Type{t}, sqlfunc.Locale{Zone: zone})}.Convert(row)
	return row[0].Str()
}

// Convert implements query.Texts.
func (t storedTexts) Convert(row []value.Value) {
	for i, stored := range row {
		hasItsScale := stored.Kind() == value.String && t.types[i].Is(sqlfunc.Numeric) // see query.DecodeScaled
		if stored.IsNull() || hasItsScale {
			continue
		}
		switch v, err := sqlfunc.InputValue(stored, t.types[i]); {
		case err != nil: // an earlier release has stored a value that the type cannot hold
			row[i] = value.StringOf(string(value.AppendText(nil, stored)))
		case t.types[i].Kind == sqlfunc.Numeric.Kind:
			row[i] = value.StringOf(string(sqlfunc.AppendText(nil, v, t.types[i])))
		default:
			row[i] = t.textOf(i, v)
		}
	}
}

// Parse implements query.Texts. A time without an offset is in the pipeline's zone. An array may also be JSON.
func (t storedTexts) Parse(column int, text string) (value.Value, error) {
	return t.parseWith(t.codec, column, text)
}

// parseWith is Parse in the zone of a codec.
func (t storedTexts) parseWith(codec pgvalue.Codec, column int, text string) (v value.Value, err error) {
	typ := t.types[column]
	if typ.Kind != sqlfunc.Char.Kind { // a char is stored with its padding, but nothing may be rounded or cut to fit
		typ = typ.Plain()
	}
	if list, notJSON := query.FromJSON("list", []byte(text)); typ.Array && notJSON == nil && !list.IsNull() {
		v, err = arrayOf(codec, list, typ)
	} else {
		v, err = codec.Parse(text, typ)
	}
	// A view stores a date and a bytea as text, but a table does not.
	if stored := storedType(t.columns[column]).Kind; err != nil || stored == vec.Time || stored == vec.Bytes {
		return v, err
	}
	return sqlfunc.OutputValue(v, typ), nil
}

// arrayOf converts a list of JSON to an array. A time without an offset is in the codec's zone.
func arrayOf(codec pgvalue.Codec, list value.Value, typ sqlfunc.Type) (_ value.Value, err error) {
	elements := slices.Clone(list.List())
	for i, e := range elements {
		if e.Kind() == value.String && typ.Elem().Is(sqlfunc.Timestamptz) {
			if elements[i], err = codec.Parse(e.Str(), typ.Elem()); err != nil {
				return value.Value{}, err
			}
		}
	}
	return sqlfunc.InputValue(value.ListOf(elements), typ)
}

// WithOffset implements query.Texts.
func (t storedTexts) WithOffset(column int, text string) string {
	in := func(zone *time.Location) []byte {
		v, err := t.parseWith(pgvalue.Codec{Zone: zone}, column, text)
		if err != nil {
			return nil
		}
		return value.AppendText(nil, v)
	}
	if isUTC(t.codec.Zone) || bytes.Equal(in(time.UTC), in(time.FixedZone("", 3600))) {
		return ""
	}
	v, _ := t.Parse(column, text) // it has been parsed above
	row := make([]value.Value, column+1)
	row[column] = v
	t.Convert(row)
	return row[column].Str()
}

// isUTC reports whether a zone has no offset at any time, whatever its name is.
func isUTC(zone *time.Location) bool {
	at := time.Time{}.In(zone)
	_, offset := at.Zone()
	_, end := at.ZoneBounds()
	return offset == 0 && end.IsZero()
}
