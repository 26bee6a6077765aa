package sqlfunc

import "github.com/tridentd/tridentd/internal/base/sqltype"

// Type is the type of a Value.
type Type = sqltype.Type

// Varying is the Scale of a numeric whose values differ in theirs.
const Varying = sqltype.Varying

// Short names for the types that functions take and return.
var (
	Unknown     = sqltype.Unknown
	Bool        = sqltype.Bool
	Int2        = sqltype.Int2
	Int4        = sqltype.Int4
	Int8        = sqltype.Int8
	Float4      = sqltype.Float4
	Float8      = sqltype.Float8
	Numeric     = sqltype.Numeric
	Text        = sqltype.Text
	Bytea       = sqltype.Bytea
	UUID        = sqltype.UUID
	Date        = sqltype.Date
	Timestamp   = sqltype.Timestamp
	Timestamptz = sqltype.Timestamptz
	Interval    = sqltype.Interval
	JSONB       = sqltype.JSONB
	JSON        = sqltype.JSON
	Char        = sqltype.Char
	Time        = sqltype.Time

	scaled  = sqltype.Scaled
	generic = sqltype.Any
	anyEnum = sqltype.AnyEnum
)

// coerces reports whether an argument converts implicitly to the type of a parameter. It allows more conversions than
// sqltype.Widens, and the additional ones do not give two types a common type.
func coerces(from, to Type) bool {
	return sqltype.Widens(from, to) || from.Is(Time) && to == Interval || from.IsEnum() && to == anyEnum
}

// CommonType returns the type that CASE, UNION and the like convert their inputs to. It is Text if all are Unknown. If
// there is none, it returns the index of the first type that does not fit those before it; otherwise -1.
func CommonType(all ...Type) (common Type, conflict int) {
	common = Unknown
	for i, t := range all {
		switch {
		case sqltype.Widens(t, common):
		case sqltype.Widens(common, t):
			common = t
		default:
			return common.Plain(), i
		}
	}
	if common == Unknown {
		return Text, -1
	}
	return common.Plain(), -1
}
