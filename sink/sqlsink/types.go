package sqlsink

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"strings"

	"github.com/tridentd/tridentd/internal/client/sinkport"
	"github.com/tridentd/tridentd/internal/client/sqldb"
	"github.com/tridentd/tridentd/state"
)

// CheckTypes implements sinkport.Typed.
//
// The column for a newly added field may be narrower than the field's type, because the table's owner chose it for
// these values. If a field's type has changed, its column was chosen for other values, so it must be able to hold every
// value of the new type.
func (s abilities) CheckTypes(ctx context.Context, columns []sinkport.Column) error {
	if s.cfg.noFile() || s.cfg.Dialect != nil || len(columns) == 0 {
		return nil
	}
	fit, err := s.fitTable(ctx, s.db)
	if err != nil {
		return err
	}
	var problems, statements []string
	for _, c := range columns {
		name, field := c.Name, c.Type
		have, exists := fit.column(name)
		if !exists || s.suits(have, field, c.Retyped) {
			continue
		}
		problems = append(problems, fmt.Sprintf("column %s of table %s is %s, which cannot hold every %s",
			name, s.cfg.Table, have.Type, cmp.Or(field.Postgres, field.Kind)))
		statements = append(statements, fmt.Sprintf("ALTER TABLE %s ALTER COLUMN %s TYPE %s USING %[2]s::%[3]s",
			sqldb.Quote(s.cfg.Table), sqldb.QuoteColumn(name), postgresTypeOf(field)))
	}
	if len(problems) == 0 {
		return nil
	}
	alter := "run in " + s.db.Place + ": " + script(statements)
	if s.cfg.Path != "" {
		alter = "write to a table in which that column is TEXT"
	}
	return configError("cast the value to the column's type, or "+alter, "%s", strings.Join(problems, "; "))
}

// suits reports whether a column can take a field, as far as their types show.
func (s *Sink) suits(have Column, field sinkport.Type, retyped bool) bool {
	from := valuesOf(postgresTypeOf(field))
	if field.Scaled {
		from.scale = field.Scale
	}
	if s.cfg.Path != "" { // SQLite stores any value, but would round a long decimal
		kind := affinityOf(have.Type)
		return !retyped || field.Kind != "decimal" || field.Scaled || kind == text || kind == none
	}
	to := valuesOf(have.BaseType())
	inSQL := field.Postgres != "" // only SQL can cast a value to every type
	switch {
	case from.family == otherValues || to.family == otherValues, !inSQL && !retyped:
		return true
	case to.family == textValues && !to.array:
		return !retyped || !inSQL || from.family != textValues || from.size <= to.size
	case from.array != to.array:
		return false
	case from.family == textValues && to.family != numberValues && to.family != boolValues:
		return !retyped || !inSQL || to.family == textValues // text often spells a time or a UUID
	case from.family != to.family:
		return to.family == textValues
	case from.family != numberValues:
		return true
	case to.integer && from.scale > 0:
		return false
	case !retyped || !inSQL || from.float: // floats may be rounded
		return true
	case to.float:
		return from.scale != unlimited
	}
	return from.scale <= to.scale && from.size <= to.size
}

// valueFamily groups the types of PostgreSQL that read each other's values.
type valueFamily uint8

const (
	otherValues valueFamily = iota // such as jsonb, whose values may fit any column
	numberValues
	textValues
	boolValues
	timeValues
	uuidValues
)

const unlimited = math.MaxInt32

// valueSet describes the values of a type of PostgreSQL.
type valueSet struct {
	family                valueFamily
	array, integer, float bool
	size                  int // the digits before the point, or the characters
	scale                 int // the digits after the point
}

var integerDigits = map[string]int{"smallint": 5, "integer": 10, "bigint": 19}

func valuesOf(typ string) valueSet {
	v := valueSet{size: unlimited, scale: unlimited}
	typ, v.array = strings.CutSuffix(typ, "[]")
	modifiers, _ := fmt.Sscanf(typeModifiers.FindString(typ), "(%d,%d", &v.size, &v.scale) // either may be missing
	switch name := typeModifiers.ReplaceAllString(typ, ""); name {
	case "smallint", "integer", "bigint":
		return valueSet{family: numberValues, array: v.array, integer: true, size: integerDigits[name]}
	case "real", "double precision":
		v.family, v.float = numberValues, true
	case "numeric":
		v.family = numberValues
		if modifiers == 2 {
			v.size -= v.scale
		}
	case "text", "varchar", "character varying", "char", "character", "bpchar":
		v.family = textValues
	case "boolean":
		v.family = boolValues
	case "date", "timestamp", "timestamptz", "timestamp with time zone", "timestamp without time zone":
		v.family = timeValues
	case "uuid":
		v.family = uuidValues
	}
	return v
}

// postgresTypeOf returns the type of PostgreSQL that holds the values of a field.
func postgresTypeOf(field sinkport.Type) string {
	ofKind, _ := postgresType(state.Column{Type: field.Kind})
	return cmp.Or(field.Postgres, ofKind)
}
