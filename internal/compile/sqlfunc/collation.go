package sqlfunc

import (
	"cmp"
	"slices"

	"github.com/tridentd/tridentd/internal/base/collation"
	"github.com/tridentd/tridentd/internal/base/pgerror"
	"github.com/tridentd/tridentd/internal/base/sqltype"
)

// This file decides which collation applies to a value, by the rules in "Collation Support" of PostgreSQL's manual.

// Collation is that of a Value. The zero Collation stands for Locale.Collation.
type Collation struct {
	Name string // a result of collation.Canonical; empty for the default
	// Explicit says that it comes from COLLATE in the expression, and not from a column.
	Explicit bool
	// rival is another collation that the operands have. The value then cannot be ordered.
	rival string
}

// DefaultCollation is SQL's name for Locale.Collation.
const DefaultCollation = "default"

// Combine returns the collation of a result, given those of two operands.
func (c Collation) Combine(other Collation) Collation {
	switch {
	case other.Explicit && !c.Explicit, c == Collation{}:
		return other
	case c.Explicit && !other.Explicit, other == Collation{}:
	case c.Name != other.Name:
		c.rival = cmp.Or(other.Name, DefaultCollation)
	default:
		c.rival = cmp.Or(c.rival, other.rival)
	}
	return c
}

// Check fails if the collations of the operands conflict.
func (c Collation) Check() error {
	if c.rival == "" {
		return nil
	}
	code, hint := pgerror.IndeterminateCollation, "choose one with COLLATE"
	if c.Explicit {
		code, hint = pgerror.CollationMismatch, "remove one COLLATE"
	}
	return mistake(code, hint, "the collations %q and %q conflict", cmp.Or(c.Name, DefaultCollation), c.rival)
}

// IsCollatable reports whether the values of a type have a collation.
func IsCollatable(t Type) bool {
	t = t.Elem()
	return t.IsString() || t == Unknown || t == sqltype.Identifier || isCitext(t)
}

// CollationOf returns the collation that some operands have together.
func CollationOf(operands ...Value) (c Collation) {
	for _, v := range operands {
		c = c.Combine(v.Collation)
	}
	return c
}

// WithCollation returns the value with a collation, or with none if its type has none.
func (v Value) WithCollation(c Collation) Value {
	v.Collation = Collation{}
	if IsCollatable(v.Type) {
		v.Collation = c
	}
	return v
}

// FindCollation returns the canonical name of a supported collation.
func FindCollation(name string) (string, error) {
	canonical, ok := collation.Canonical(name)
	if !ok {
		return "", mistake(pgerror.UndefinedObject,
			"name a locale of the C library such as en_US.utf8, one of ICU such as en-US-x-icu, or C",
			"the collation %.60q is not supported", name)
	}
	return canonical, nil
}

// WithCollate returns the Locale after SET lc_collate.
func (l Locale) WithCollate(name string) (_ Locale, err error) {
	l.Collation, err = FindCollation(name)
	return l, err
}

// Declared returns a value with the collation that its column declares, or else with that of its type.
func (l Locale) Declared(v Value, name string) Value {
	if l.Collation != "" && v.Type.Elem() == sqltype.Identifier {
		name = cmp.Or(name, collation.C)
	}
	return v.WithCollation(Collation{Name: name})
}

// OrderOf returns the linguistic collation that orders a type, or "" if none does. own is the name of a Collation.
func (l Locale) OrderOf(t Type, own string) string {
	name := cmp.Or(own, l.Collation)
	if collation.IsLinguistic(name) && (IsCollatable(t) || t.Elem() == JSONB) {
		return name
	}
	return ""
}

// collated returns a value whose Key follows its collation.
func (l Locale) collated(v Value) Value {
	v.order = l.OrderOf(v.Type, v.Collation.Name)
	return v
}

// compare applies a comparison operator. Only identical texts are equal, so = and <> need no collation.
func (l Locale) compare(op string, a, b Value) (Value, error) {
	c := CollationOf(a, b)
	a, b, err := l.Comparable(op, a, b)
	if err != nil {
		return Value{}, err
	}
	if Mirrored(op) != "" {
		if err := c.Check(); err != nil {
			return Value{}, err
		}
		a.order = l.OrderOf(a.Type, c.Name)
		b.order = a.order
	}
	return Value{X: compareValues(op, a, b), Type: Bool}, nil
}

// Extreme computes GREATEST or LEAST under the collation of the values. It fails if their collations conflict.
func (l Locale) Extreme(greatest bool, all ...Value) (Value, error) {
	all = slices.Clone(all)
	for i, v := range all {
		all[i] = l.collated(v)
	}
	if err := CollationOf(all...).Check(); err != nil {
		return Value{}, err
	}
	if all[0].order != "" {
		return keyedExtreme(greatest, all), nil
	}
	return Extreme(greatest, all...), nil
}

// collateAggregate applies their collations to the values that a call orders. written are its unconverted arguments.
func (l Locale) collateAggregate(call *AggregateCall, written []Value) error {
	call.Order = slices.Clone(call.Order)
	for i, key := range call.Order {
		call.Order[i].Value = l.collated(key.Value)
	}
	ordersArguments := call.Name == "min" || call.Name == "max" || call.Distinct && call.Name != "count"
	if !ordersArguments {
		return nil
	}
	call.Args = slices.Clone(call.Args)
	for i, arg := range written {
		if err := arg.Collation.Check(); err != nil {
			return err
		}
		call.Args[i] = l.collated(call.Args[i].WithCollation(arg.Collation))
	}
	return nil
}

// forArguments returns the Locale for a call whose arguments may have a collation. That has its own case rules too.
func (l Locale) forArguments(args []Value) Locale {
	if name := CollationOf(args...).Name; name != "" {
		l.Collation = name
		l.Unicode = name != collation.C
		l.LibcCase = false
	}
	return l
}
