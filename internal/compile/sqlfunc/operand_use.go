package sqlfunc

import "github.com/tridentd/tridentd/internal/compile/scalar"

// OperandUse says what a function does with an operand of type text, as far as PostgreSQL would do something else with
// the value that the text stands for, such as a citext or a row.
type OperandUse uint8

// The uses.
const (
	AsText   OperandUse = iota // it takes any value for its text
	Passes                     // its result is or contains the operand
	Compares                   // for equality
	Orders
	OrdersLast // it sorts its last operand by the others, as in array_agg
	Searches
	MakesJSON
)

var operandUses = map[string]OperandUse{
	"key": Passes, "array": Passes, "element": Passes, "slice": Passes, "array_append": Passes, "array_prepend": Passes,
	"array_cat": Passes,

	"array_position": Compares, "array_remove": Compares, "&&": Compares, "@>": Compares,

	"greatest": Orders, "least": Orders, "pack": OrdersLast,

	"like": Searches, "~~": Searches, "regexp_like": Searches, "strpos": Searches, "replace": Searches, "split_part": Searches,
	"translate": Searches, "regexp_match": Searches, "regexp_matches": Searches, "regexp_replace": Searches,
	"regexp_split_to_array": Searches,

	"to_json": MakesJSON, "to_jsonb": MakesJSON,
}

// UseOf returns the OperandUse of a call.
func UseOf(call *scalar.Expr) OperandUse {
	if f := byFunc[call.Func]; f != nil {
		return operandUses[f.name]
	}
	return AsText
}
