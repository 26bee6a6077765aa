package pgsource

import (
	"fmt"
	"slices"

	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/base/sqltype"
	"github.com/tridentd/tridentd/internal/client/receiver"
)

// This file compares the declared types with the database's. Values arrive as text, and a declared type reads them as a
// cast would: it rounds some without an error, and rejects others.

// columnType is the type of a column in the database. All fields but Name, NotNull and Nested describe what is inside
// its domains and arrays.
type columnType struct {
	Name     string   `json:"name"`
	NotNull  bool     `json:"not_null"`
	OID      uint32   `json:"oid"`
	Kind     string   `json:"kind"`     // pg_type.typname
	Modifier int      `json:"modifier"` // -1 if there is none
	IsText   bool     `json:"is_text"`
	Labels   []string `json:"labels"` // of an enum, in their order

	IsEnum      bool `json:"is_enum"`
	IsComposite bool `json:"is_composite"`
	// Arrays counts the arrays around it. Only an array of a domain over an array has more than one.
	Arrays int `json:"arrays"`
	// Nested has the column's own type and all types in it, except those that are built in.
	Nested nestedTypes `json:"nested"`
}

// modifierOffset is added to the modifiers of numbers and texts.
const modifierOffset = 4

// integerDigits has the digits of the largest value of each type of integers.
var integerDigits = map[string]int{"int2": 5, "int4": 10, "int8": 19}

// floatDigits has the digits that each type of floating-point numbers keeps of any number.
var floatDigits = map[string]int{"float4": 6, "float8": 15}

// digits returns the precision and the scale of exact numbers. ok is false if they have no limit, or are something else.
func (t columnType) digits() (precision, scale int, ok bool) {
	if t.Kind == "numeric" && t.Modifier >= 0 {
		m := t.Modifier - modifierOffset
		return m >> 16, (m&0x7ff ^ 0x400) - 0x400, true // the scale has 11 bits, with a sign
	}
	precision, ok = integerDigits[t.Kind]
	return precision, 0, ok
}

// secondDigits returns the digits of a time after the point.
func (t columnType) secondDigits() int {
	switch {
	case t.Kind == "date":
		return 0
	case t.Modifier < 0 || t.IsText:
		return 6
	}
	return t.Modifier
}

// lossOf says how a declared type would change values without an error, or returns "".
func lossOf(declared receiver.Declared, is columnType, isKey bool) string {
	precision, scale, limited := is.digits()
	isTimestamp := is.Kind == "timestamp" || is.Kind == "timestamptz"
	switch declared.Kind {
	case "numeric":
		if declared.Precision > 0 && (!limited || scale > declared.Scale) {
			return "would round its values"
		}
	case "float4", "float8":
		kept := floatDigits[string(declared.Kind)]
		if precision > kept || is.Kind == "numeric" && !limited || floatDigits[is.Kind] > kept {
			return "would round its values"
		}
	case "date":
		if isTimestamp {
			return "would drop the time of day"
		}
	case "time", "timestamp", "timestamptz":
		switch {
		case declared.Kind == "time" && isTimestamp:
			return "would drop the date"
		case declared.Kind != "timestamptz" && (is.Kind == "timestamptz" || is.Kind == "timetz"):
			return "would drop the time zone"
		case declared.Precision > 0 && is.secondDigits() > declared.Scale:
			return "would round its values"
		}
	case "bytea":
		if is.Kind != "bytea" {
			return "would take its backslashes for escapes"
		}
	case "bpchar":
		if is.IsText && is.Kind != "bpchar" {
			return "would ignore its trailing spaces"
		}
		return ""
	case "text", sqltype.KindOpaque, "":
		return ""
	case sqltype.KindEnum:
		if !slices.Equal(common(declared.Labels(), is.Labels), common(is.Labels, declared.Labels())) {
			return "has its labels in another order"
		}
		return ""
	}
	if isKey && is.IsText {
		return "could take different keys for the same"
	}
	return ""
}

// neverText are the types that SQL must not declare as text under follow_schema. A column that had text before would
// silently keep its old meaning: 't' does not equal 'true', and '7' does not equal '07'.
var neverText = []string{
	"bool", "int2", "int4", "int8", "float4", "float8", "numeric", "uuid", "bytea", "date", "time", "timestamp", "timestamptz",
}

// misfitOf says why a column cannot be read by its declared type, or returns "". Under follow_schema nobody may be there
// to read a warning, so that includes any type of another meaning.
func misfitOf(t receiver.Table, column string, is columnType) string {
	if misfit := fieldsMisfit(t, column, is); misfit != "" {
		return misfit
	}
	declared := t.Types[column]
	if loss := lossOf(declared, is, slices.Contains(t.Key, column)); loss != "" || !t.Follows {
		return loss
	}
	actual, element := is.as(declared.Type), declared.Elem()
	isText := element == sqltype.Text || element.IsOpaque()
	switch {
	case declared.InSQL && element == sqltype.Text && declared.Array == actual.Array && slices.Contains(neverText, is.Kind):
		return "has another meaning"
	case !declared.InSQL && declared.IsInt() && actual.IsNumber() && (actual.IsFloat() || actual.Scale != 0):
		return "cannot hold its fractions"
	case isText && (!declared.Array || actual.Array), sqltype.SameFamily(declared.Type, actual):
	case !declared.InSQL && (declared.Kind == "" || declared.IsDocument() || declared.Category() == actual.Category()):
	default:
		return "has another meaning"
	}
	return ""
}

// common returns the labels of a that b has too.
func common(a, b []string) []string {
	return slices.DeleteFunc(slices.Clone(a), func(label string) bool { return !slices.Contains(b, label) })
}

// riskOf says what else can go wrong with a declared type, or returns "".
func riskOf(declared receiver.Declared, is columnType) string {
	const tooSmall = "is too small for some values, and a row with one of those fails"
	labels := declared.Labels()
	lacking := slices.IndexFunc(is.Labels, func(label string) bool { return !slices.Contains(labels, label) })
	precision, scale, limited := is.digits()
	isString := declared.Kind == "text" || declared.Kind == "bpchar"
	switch {
	case labels != nil && lacking >= 0:
		return fmt.Sprintf("lacks the label '%s', and a row with that fails", is.Labels[lacking])
	case declared.InSQL && declared.Kind == "text" && is.Kind == "bpchar":
		return "keeps the trailing spaces, which the database ignores"
	case integerDigits[string(declared.Kind)] > 0 && integerDigits[is.Kind] > integerDigits[string(declared.Kind)]:
		return tooSmall
	case declared.Precision == 0:
	case declared.Kind == "numeric" && limited && precision-scale > declared.Precision-declared.Scale:
		return tooSmall
	case isString && is.IsText && (is.Modifier < 0 || is.Modifier-modifierOffset > declared.Precision):
		return tooSmall
	}
	return ""
}

// mismatches describes the columns of a table about whose types compare has something to say.
func mismatches(t receiver.Table, r *relation, compare func(name string, declared receiver.Declared, is columnType) string) (all []warning) {
	for _, name := range t.Columns {
		declared, isDeclared := t.Types[name]
		is, exists := r.Types[name]
		if !isDeclared || !exists {
			continue
		}
		effect := compare(name, declared, is)
		if effect == "" {
			continue
		}
		remedy := "declare it as in the database, and cast it in a view if needed"
		if !declared.InSQL {
			remedy = "give it a type that holds all its values, such as decimal or string, and convert it in a later step"
		}
		all = append(all, warning{
			text:   fmt.Sprintf("column %s of %s is %s in the database, and the declared type %s %s", name, t.Name, is.Name, declared.Spelling, effect),
			remedy: phrase.Plain(remedy),
		})
	}
	return all
}

// typeLosses describes the columns whose declared types would change values without an error.
func typeLosses(t receiver.Table, r *relation) []warning {
	return mismatches(t, r, func(name string, _ receiver.Declared, is columnType) string { return misfitOf(t, name, is) })
}

// typeWarnings describes the columns whose declared types have a risk.
func typeWarnings(t receiver.Table, r *relation) []warning {
	return mismatches(t, r, func(_ string, declared receiver.Declared, is columnType) string { return riskOf(declared, is) })
}

// warnOnce logs the warnings that the run has not logged yet. The caller holds s.mu if the session streams.
func (s *session) warnOnce(warnings []warning) {
	for _, w := range warnings {
		if !s.warned[w.text] {
			s.warned[w.text] = true
			s.env.Logger.Warn(w.text, "remedy", w.remedy)
		}
	}
}
