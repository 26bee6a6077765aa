package decode

import (
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/client/receiver"
	"github.com/tridentd/tridentd/internal/compile/catalog"
	"github.com/tridentd/tridentd/internal/compile/sqlfunc"
)

// sqlTypes has the SQL type by which a field of YAML or Go is read from PostgreSQL's text.
var sqlTypes = map[vec.Kind]sqlfunc.Type{
	vec.Bool: sqlfunc.Bool, vec.Int: sqlfunc.Int8, vec.Float: sqlfunc.Float8, vec.Decimal: sqlfunc.Numeric,
	vec.String: sqlfunc.Text, vec.Bytes: sqlfunc.Bytea, vec.Time: sqlfunc.Timestamptz, vec.Any: sqlfunc.JSONB,
}

// PostgresType returns the type as which PostgresText reads a field. format may be nil.
func PostgresType(format *catalog.Format, name string, t vec.Type) receiver.Declared {
	if format == nil || format.SQL[name] == nil {
		return receiver.Declared{Type: sqlTypes[t.Kind], Spelling: t.String()}
	}
	declared := format.SQL[name].Type
	return receiver.Declared{Type: declared, Spelling: declared.String(), InSQL: true}
}

// PostgresText returns a function that reads the values of a field from the text that PostgreSQL writes for them. A
// value may refer to the text and to mem, and is valid until the next call. format may be nil.
func PostgresText(format *catalog.Format, name string, t vec.Type, mem *vec.Arena) func(text []byte) (value.Value, error) {
	field := catalog.Target{Name: name, Type: t, Column: new(vec.Column)}
	if format != nil {
		field.SQL, field.Column.TimeFormat = format.SQL[name], format.TimeFormat(name)
	}
	return postgresText(field, mem)
}

// PostgresUnlimited is PostgresText for the widest type that is stored like the field's: text for a varchar or an enum,
// bigint for an integer, and numeric for one with a precision. It returns nil if the field has no such type.
func PostgresUnlimited(format *catalog.Format, name string, t vec.Type, mem *vec.Arena) func(text []byte) (value.Value, error) {
	declared := PostgresType(format, name, t)
	var widest sqlfunc.Type
	switch element := declared.Elem(); {
	case element.IsInt():
		widest = sqlfunc.Int8
	case element.Is(sqlfunc.Text), element.IsEnum():
		widest = sqlfunc.Text
	case element.Is(sqlfunc.Numeric):
		widest = sqlfunc.Numeric
	default:
		return nil
	}
	widest.Array = declared.Array
	if widest == declared.Type {
		return nil
	}
	column := &catalog.SQLColumn{Name: name, Type: widest, Stored: true}
	return postgresText(catalog.Target{Name: name, Type: t, Column: new(vec.Column), SQL: column}, mem)
}

func postgresText(field catalog.Target, mem *vec.Arena) textParser {
	inSQL := field.SQL != nil
	if !inSQL {
		field.SQL = &catalog.SQLColumn{Name: field.Name, Type: sqlTypes[field.Type.Kind]}
	}
	general := generalParser(field, mem, inSQL)
	if isPlain(field.SQL.Type) {
		return withShortcut(field, general)
	}
	return general
}

// isPlain reports whether a sqlReader would only pass the values of a type to SetText, unless that fails.
func isPlain(t sqlfunc.Type) bool {
	return !t.Array && (t.IsInt() || t.IsTime() || t.Is(sqlfunc.Numeric) || t.Is(sqlfunc.Text))
}

// generalParser returns a parser for all values of a field.
func generalParser(field catalog.Target, mem *vec.Arena, inSQL bool) textParser {
	t := field.Type
	plain := isPlain(field.SQL.Type)
	reader, conformer := newSQLReader(field, mem), NewConformer([]catalog.Target{field})
	return func(text []byte) (value.Value, error) {
		c := field.Column
		c.Reset(t, 1)
		if !inSQL && t.Kind == vec.Any && string(text) == "null" { // only SQL has two nulls
			return value.NullValue(), nil
		}
		var err error
		if !plain || SetText(c, 0, text) != nil {
			err = reader.setText(c, 0, text)
		}
		if err == nil && len(conformer) > 0 {
			err = conformer[0].convert(c, 0)
		}
		if err != nil {
			return value.Value{}, err
		}
		return c.Value(0), nil
	}
}
