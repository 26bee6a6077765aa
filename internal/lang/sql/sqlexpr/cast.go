package sqlexpr

import (
	"errors"

	"github.com/tridentd/tridentd/internal/base/pgerror"
	"github.com/tridentd/tridentd/internal/base/sqltype"
	"github.com/tridentd/tridentd/internal/compile/scalar"
	"github.com/tridentd/tridentd/internal/compile/sqlfunc"
	"github.com/tridentd/tridentd/internal/plan"
)

// Cast converts a value to a type.
func (b *Binder) Cast(v sqlfunc.Value, to sqlfunc.Type, how sqlfunc.Coercion, at int) sqlfunc.Value {
	if !v.Bad() {
		b.checkCast(CastType{Type: v.Type}, CastType{Type: to}, at)
	}
	return b.builtinCast(v, to, how, at)
}

// builtinCast is Cast for a conversion that CREATE CAST does not affect, such as reading a value from its text.
func (b *Binder) builtinCast(v sqlfunc.Value, to sqlfunc.Type, how sqlfunc.Coercion, at int) sqlfunc.Value {
	result := b.convert(v, to, how, at)
	isText := v.Type == sqlfunc.Unknown || v.Type.Elem().IsString() || v.Type.Elem().Extension() == sqltype.Citext
	if !isText || v.Type.Array && !to.Array {
		return result
	}
	return b.parsed(result, at)
}

// convert is builtinCast, except that an hstore or a composite value keeps the spelling of its text.
func (b *Binder) convert(v sqlfunc.Value, to sqlfunc.Type, how sqlfunc.Coercion, at int) sqlfunc.Value {
	if v.Bad() {
		return v
	}
	if v, ok := b.extendedCast(v, to, at); ok {
		return v
	}
	if v.X.Op != scalar.Constant && sqlfunc.ParsesJSONB(v.Type, to) {
		v = sqlfunc.WithoutZero(v, to)
	}
	b.assumeInputStyle(v.Type, to)
	if sqlfunc.IsCollatable(to) {
		b.assumeStyles(v)
	}
	return b.at(at)(b.Locale.Cast(v, to, how)).WithCollation(v.Collation)
}

// hasParts reports whether a type is hstore, a composite type or an array of those.
func (b *Binder) hasParts(t sqlfunc.Type) bool {
	return t.Elem().Extension() == sqltype.Hstore || b.composite(t.Elem()) != nil
}

// parsed completes a cast from text. If the type hasParts, it checks the text, and spells it as PostgreSQL does.
func (b *Binder) parsed(v sqlfunc.Value, at int) sqlfunc.Value {
	if v.Bad() || !b.hasParts(v.Type) {
		return v
	}
	result := b.respelled(v, at)
	if !result.Bad() && v.X.Op == scalar.Constant {
		switch constant, err := scalar.Evaluate(result.X); {
		case err == nil:
			result.X = constant
		case !errors.Is(err, scalar.ErrLimit):
			b.Errorf(pgerror.CodeOf(err), at, "write a valid "+v.Type.String(), "%v", err)
			return v
		}
	}
	if !result.Bad() && result.X.Equal(v.X) {
		return v
	}
	b.Note(plan.ParsedCast)
	return result
}

// respelled takes a value apart, and puts it together again.
func (b *Binder) respelled(v sqlfunc.Value, at int) sqlfunc.Value {
	switch {
	case v.Bad() || !b.hasParts(v.Type):
		return v
	case v.Type.Array:
		return sqlfunc.MapElements(v, func(e sqlfunc.Value) sqlfunc.Value { return b.respelled(e, at) })
	case b.composite(v.Type) == nil:
		return sqlfunc.Value{X: b.Call("hstore", at, v).X, Type: v.Type}
	}
	return b.insideComposite(v.Type, at, func() sqlfunc.Value {
		declared := b.composite(v.Type)
		fields := declared.Fields
		values := make([]sqlfunc.Value, len(fields))
		for i, f := range fields {
			unlimited := b.convert(sqlfunc.FieldText(v, i, len(fields)), f.Type.Plain(), sqlfunc.Explicit, at)
			values[i] = b.respelled(b.convert(unlimited, f.Type, sqlfunc.Assignment, at), at)
			values[i] = b.checkedField(declared, f, values[i], at)
		}
		if anyBad(values...) {
			return sqlfunc.Value{}
		}
		return IfValue(sqlfunc.NotNull(v.X), b.Locale.Composite(v.Type, values), sqlfunc.Null(v.Type))
	})
}

// checkedField applies the constraints of a field's domain. A cast has no scope, so they cannot call declared functions.
func (b *Binder) checkedField(composite *DeclaredType, f Field, v sqlfunc.Value, at int) sqlfunc.Value {
	known := len(b.errs)
	checked := b.inDomainFrom(composite.origin, v, f.Domain, at, nil)
	if v.Bad() || !checked.Bad() {
		return checked
	}
	b.errs = b.errs[:known]
	b.Errorf(pgerror.FeatureNotSupported, at, "build the value with ROW(…)",
		"a cast from text to %s cannot test the constraints of its field %s", composite.Type, f.Name)
	return v
}
