package sqlexpr

import (
	"cmp"
	"slices"

	"github.com/sqlc-dev/oliphant/ast"

	"github.com/tridentd/tridentd/internal/base/pgerror"
	"github.com/tridentd/tridentd/internal/base/relname"
	"github.com/tridentd/tridentd/internal/base/sqltype"
	"github.com/tridentd/tridentd/internal/compile/sqlfunc"
)

// An expression for which PostgreSQL would call the function of a CREATE CAST or a CREATE OPERATOR is refused, unless
// that function gives the built-in result. Calling it here would often be a guess: those statements tell text from varchar,
// and a value does not know which of the two it is.

// Overrides are declarations that take the place of something built in.
type Overrides struct {
	Casts     []DeclaredCast
	Operators []DeclaredOperator
}

// DeclaredOperator is a CREATE OPERATOR.
type DeclaredOperator struct {
	Name     relname.Name
	Operands []sqlfunc.Type
	// OfDomain says that an operand is a domain. Values have its base type, so the operator may apply to any of those.
	OfDomain bool
	Function Implementation
	At       int // the offset of the statement
}

// DeclaredCast is a CREATE CAST ... WITH FUNCTION.
type DeclaredCast struct {
	From, To CastType
	Function Implementation
	At       int // the offset of the statement
}

// CastType is the source or the target of a cast.
type CastType struct {
	Type sqlfunc.Type
	// written is text or varchar if the syntax shows which one is meant, and otherwise empty.
	written string
}

// NewCastType resolves a type of CREATE CAST. ok is false for a domain, whose casts PostgreSQL ignores.
func (b *Binder) NewCastType(n *ast.TypeName) (_ CastType, ok bool) {
	full, declared := b.FindType(n.Names)
	isDomain := declared != nil && declared.Type.Name() != full.String()
	return namedCastType(b.signatureType(&Routine{SearchPath: b.SearchPath}, n), n), !isDomain
}

// namedCastType returns a type that has been written as n, which may be nil.
func namedCastType(t sqlfunc.Type, n *ast.TypeName) CastType {
	if name := unqualified(n.GetNames()); name == "text" || name == "varchar" {
		return CastType{Type: t, written: name}
	}
	return CastType{Type: t}
}

// operandCastType returns the type of the operand n of a cast.
func operandCastType(t sqlfunc.Type, n *ast.Node) CastType {
	if t == sqlfunc.Text && n.GetAExpr().GetKind() == ast.A_Expr_Kind_AEXPR_OP { // no operator returns a varchar
		return CastType{Type: t, written: "text"}
	}
	return namedCastType(t, n.GetTypeCast().GetTypeName())
}

func (t CastType) name() string { return cmp.Or(t.written, t.Type.Name()) }

func (t CastType) elem() CastType { return CastType{Type: t.Type.Elem(), written: t.written} }

// String returns the type for a message.
func (t CastType) String() string {
	if t.Type.Array {
		return t.elem().String() + "[]"
	}
	return cmp.Or(t.written, t.Type.String())
}

// mayBe reports whether t can be a type of a DeclaredCast. It goes by names, because an enum can adopt labels.
func (t CastType) mayBe(declared CastType) bool {
	mayBeVarchar := t.written == "" && t.Type.Elem() == sqlfunc.Text
	return t.Type.Array == declared.Type.Array && (t.name() == declared.name() || mayBeVarchar && declared.written != "")
}

// Converts reports whether the cast may be the one between two types.
func (c DeclaredCast) Converts(from, to CastType) bool { return from.mayBe(c.From) && to.mayBe(c.To) }

// checkCast reports a conversion that a DeclaredCast may apply to.
func (b *Binder) checkCast(from, to CastType, at int) {
	for i, c := range b.Overrides.Casts {
		ofElements := from.Type.Array && to.Type.Array && c.Converts(from.elem(), to.elem())
		if b.predates(at, c.At) || !c.Converts(from, to) && !ofElements {
			continue
		}
		if b.castEqualsBuiltin(i, from.Type, to.Type) {
			continue
		}
		b.Errorf(pgerror.FeatureNotSupported, at,
			"call "+c.Function.String()+" instead, or remove that statement from the pipeline if the built-in conversion is meant",
			"this conversion uses the function of CREATE CAST (%s AS %s), which is not supported", c.From, c.To)
		return
	}
}

// castEqualsBuiltin is equalsBuiltin for the declared cast with an index, which applies to two types or their elements.
func (b *Binder) castEqualsBuiltin(i int, from, to sqlfunc.Type) bool {
	c := b.Overrides.Casts[i]
	from.Array = c.From.Type.Array
	to.Array = c.To.Type.Array
	others := b.Overrides
	others.Casts = slices.Concat(others.Casts[:i], others.Casts[i+1:])
	return b.equalsBuiltin(comparison{
		function: c.Function,
		declared: []sqlfunc.Type{c.From.Type},
		operands: []sqlfunc.Value{sqlfunc.Null(from)},
		others:   others,
		builtin: func(b *Binder, operands []sqlfunc.Value) sqlfunc.Value {
			if from.IsEnum() && to == sqlfunc.JSON { // see checkCastToJSON
				return b.Call("to_json", 0, b.builtinCast(operands[0], sqlfunc.Text, sqlfunc.Explicit, 0))
			}
			return b.builtinCast(operands[0], to.Plain(), sqlfunc.Explicit, 0)
		},
	})
}

// checkCastToJSON is checkCast for to_json and the like, which use the cast to json of an enum or a range.
func (b *Binder) checkCastToJSON(v sqlfunc.Value, at int) {
	t := v.Type.Elem()
	if _, builtIn := sqltype.BuiltIn(t.Name()); !v.Bad() && !builtIn && !b.hasParts(t) {
		b.checkCast(CastType{Type: t}, CastType{Type: sqlfunc.JSON}, at)
	}
}

// predates reports whether an expression is in a view that was created before a statement, and so is not affected by it.
func (b *Binder) predates(at, statement int) bool {
	return (!b.AdHoc || b.View != "") && b.current() == nil && at < statement
}

// checkOperator reports the use of a built-in operator where a declared one fits better.
func (b *Binder) checkOperator(name string, at int, args ...sqlfunc.Value) {
	for i, o := range b.Overrides.Operators {
		isVisible := o.isIn(b.SearchPath) || o.isIn(b.callerPath())
		if b.isOfCatalog(at) {
			isVisible = o.Name.Schema == "pg_catalog"
		}
		if o.Name.Name != name || !isVisible || b.predates(at, o.At) {
			continue
		}
		types := sqlfunc.Types(args)
		hidesBuiltin := (o.OfDomain || b.precedesCatalog(o.Name.Schema)) && o.ties(types)
		if !hidesBuiltin && !o.takes(types) {
			continue
		}
		if b.operatorEqualsBuiltin(i, args) {
			continue
		}
		b.refuseOperator(o, at)
		return
	}
}

func (b *Binder) refuseOperator(o DeclaredOperator, at int) {
	hint := "call " + o.Function.String() + " instead, or remove that statement from the pipeline if the built-in operator is meant"
	if !o.OfDomain {
		b.Errorf(pgerror.FeatureNotSupported, at, hint, "this %s is declared with CREATE OPERATOR, which is not supported", o.Name.Name)
		return
	}
	hint += "; OPERATOR(pg_catalog." + o.Name.Name + ") also selects that"
	b.Errorf(pgerror.FeatureNotSupported, at, hint,
		"this %s may be the one that CREATE OPERATOR declares for a domain, which is not supported", o.Name.Name)
}

// isOfCatalog reports whether the operator at an offset is written with the schema pg_catalog.
func (b *Binder) isOfCatalog(at int) bool {
	name := b.applying.GetName()
	return len(name) > 1 && int(b.applying.Location) == at && name[0].GetString_().GetSval() == "pg_catalog"
}

func (o DeclaredOperator) isIn(path []string) bool {
	return slices.Contains(path, o.Name.Schema) || path == nil && o.Name.Schema == relname.Public
}

// ties reports whether the operator fits some operands as well as a built-in one does.
func (o DeclaredOperator) ties(args []sqlfunc.Type) bool {
	exact := slices.Clone(args)
	if literal := slices.Index(args, sqlfunc.Unknown); literal >= 0 && len(args) == 2 {
		exact[literal] = args[1-literal] // PostgreSQL first tries the other operand's type
	}
	if slices.EqualFunc(o.Operands, exact, sqlfunc.Type.Is) {
		return true
	}
	return !sqlfunc.IsComparison(o.Name.Name) && sqlfunc.Rivals(o.Name.Name, o.Operands, args, true)
}

// operatorEqualsBuiltin is equalsBuiltin for the declared operator with an index.
func (b *Binder) operatorEqualsBuiltin(i int, args []sqlfunc.Value) bool {
	o := b.Overrides.Operators[i]
	others := b.Overrides
	others.Operators = slices.Concat(others.Operators[:i], others.Operators[i+1:])
	return b.equalsBuiltin(comparison{
		function: o.Function,
		declared: o.Operands,
		operands: args,
		others:   others,
		builtin:  func(b *Binder, operands []sqlfunc.Value) sqlfunc.Value { return b.Call(o.Name.Name, 0, operands...) },
	})
}

func (o DeclaredOperator) takes(args []sqlfunc.Type) bool {
	// Applications declare comparisons with text for their drivers' parameters. For a literal, those change nothing.
	if sqlfunc.IsComparison(o.Name.Name) {
		return slices.EqualFunc(o.Operands, args, sqlfunc.Type.Is) || sqlfunc.MayPreferComparison(o.Operands, args)
	}
	return sqlfunc.PrefersDeclared(o.Name.Name, o.Operands, args)
}
