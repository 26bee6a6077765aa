package sqlexpr

import "slices"

// Assumption is something that must be true of a database for a query to have the same rows there, and that the query's
// tree does not show.
type Assumption struct {
	Kind AssumptionKind
	Of   string // the name of a table, a type or a setting, if the kind has one
}

// AssumptionKind says what is assumed.
type AssumptionKind int

// The kinds of assumptions.
const (
	// AllColumns says that a table has only the declared columns. The query reads its whole rows, as in to_jsonb(t).
	AllColumns AssumptionKind = iota
	// NoChildren says that no table inherits from a table. The query reads it without ONLY.
	NoChildren
	// SameFields says that a composite type has the declared fields. The query finds them by their positions.
	SameFields
	// SameOrder says that a table has its columns in the declared order. The query shows that, as in to_json(t).
	SameOrder
	// SamePositions says the same, but the query only uses the order to find columns, as a list of aliases does.
	SamePositions
	// DefaultStyle says that a setting such as datestyle has its default. The query converts a value to or from text.
	// Of is the setting, "interval input", or the name of an opaque type, whose settings only the database knows.
	DefaultStyle
	// SameCaseRules says that the columns have the case rules of their declared collations.
	SameCaseRules
	// ExactICU says that no text meets a case rule of ICU that is only approximated.
	ExactICU
)

// Assume notes assumptions of the query that is being bound.
func (b *Binder) Assume(all ...Assumption) {
	for _, a := range all {
		if !slices.Contains(b.assumptions, a) {
			b.assumptions = append(b.assumptions, a)
		}
	}
}

// Assumptions returns the assumptions that the Binder has recorded so far.
func (b *Binder) Assumptions() []Assumption { return b.assumptions }
