package sqlexpr

import (
	"slices"

	"github.com/sqlc-dev/oliphant/ast"

	"github.com/tridentd/tridentd/internal/base/pgerror"
	"github.com/tridentd/tridentd/internal/base/relname"
	"github.com/tridentd/tridentd/internal/base/sqltype"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/compile/sqlfunc"
	"github.com/tridentd/tridentd/internal/plan"
)

// A composite type is opaque in plans and states. The Binder knows its fields, and converts them to and from its text.

// Field is a field of a composite type.
type Field struct {
	Name string
	Type sqlfunc.Type
	// Domain has the constraints of the field's type. It may be nil.
	Domain *DeclaredType
}

// NewField returns a field of a composite type. It reports no mistake, because a dump has types that no query uses. A
// field whose type is not supported is carried as text.
func (b *Binder) NewField(name string, n *ast.TypeName) Field {
	quiet := &Binder{File: b.File, Types: b.Types, SearchPath: b.SearchPath}
	full, declared := b.FindType(n.Names)
	t, ok := quiet.Type(n)
	if !ok {
		t = sqltype.Opaque(full.String())
	}
	if n.ArrayBounds != nil {
		declared = nil
	}
	return Field{Name: name, Type: t, Domain: declared}
}

func (b *Binder) composite(t sqlfunc.Type) *DeclaredType { return b.Types.Composite(t) }

// Composite returns the declaration of a composite type that has fields, and nil for any other type.
func (all Types) Composite(t sqlfunc.Type) *DeclaredType {
	if !t.IsOpaque() {
		return nil
	}
	name, _ := relname.Parse(t.Name())
	if d := all[name]; d != nil && len(d.Fields) > 0 {
		return d
	}
	return nil
}

// rowAs binds a cast of ROW(…), t or t.* to a composite type. It casts any other value in the usual way.
func (b *Binder) rowAs(n *ast.Node, t sqlfunc.Type, s Scope) sqlfunc.Value {
	row, ok := b.typedRow(n, t, s)
	switch {
	case !ok:
		return b.Cast(b.bind(n, s), t, sqlfunc.Explicit, position(n))
	case anyBad(row.Values...):
		return sqlfunc.Value{}
	}
	return b.Locale.Composite(t, row.Values)
}

// typedRow converts the values of a row to the fields of t. ok is false if n is no row, or t no composite type.
func (b *Binder) typedRow(n *ast.Node, t sqlfunc.Type, s Scope) (row Row, ok bool) {
	d, at := b.composite(t), position(n)
	if d == nil {
		return row, false
	}
	row, ok = wholeRow(n, s)
	if !ok && n.GetRowExpr() == nil {
		return row, false
	}
	b.AssumeOrder(SameOrder, row.PlacedBy...)
	for _, arg := range n.GetRowExpr().GetArgs() {
		path := arg.GetColumnRef().GetFields()
		switch inner, isRow := wholeRow(arg, s); {
		case isRow && path[len(path)-1].GetAStar() != nil:
			b.AssumeOrder(SameOrder, inner.PlacedBy...)
			row.Values = append(row.Values, inner.Values...)
		case len(row.Values) < len(d.Fields):
			row.Values = append(row.Values, b.rowAs(arg, d.Fields[len(row.Values)].Type, s))
		default:
			row.Values = append(row.Values, b.bind(arg, s))
		}
	}
	if len(row.Values) != len(d.Fields) {
		bad := b.Errorf(pgerror.CannotCoerce, at, "", "the row has %d values, and %s has %d fields", len(row.Values), t, len(d.Fields))
		return Row{Values: []sqlfunc.Value{bad}}, true
	}
	row.Names = nil
	for i, f := range d.Fields {
		if row.Values[i].Type != f.Type {
			row.Values[i] = b.Cast(row.Values[i], f.Type, sqlfunc.Explicit, at)
		}
		row.Values[i] = b.inDomainFrom(d.origin, row.Values[i], f.Domain, at, s)
		row.Names = append(row.Names, f.Name)
	}
	return row, true
}

// wholeRow returns the row that t or t.* refers to.
func wholeRow(n *ast.Node, s Scope) (_ Row, ok bool) {
	if rows, hasRows := s.(RowScope); hasRows && n.GetColumnRef() != nil {
		return rows.Row(n.GetColumnRef())
	}
	return Row{}, false
}

// fields takes a value of a composite type apart.
func (b *Binder) fields(v sqlfunc.Value, at int) (row Row) {
	b.Assume(Assumption{Kind: SameFields, Of: v.Type.Name()})
	all := b.composite(v.Type).Fields
	for i, f := range all {
		row.Names = append(row.Names, f.Name)
		row.Values = append(row.Values, b.convert(sqlfunc.FieldText(v, i, len(all)), f.Type, sqlfunc.Explicit, at))
	}
	return row
}

// FieldsOf returns the fields of a value. ok is false unless it has a composite type.
func (b *Binder) FieldsOf(v sqlfunc.Value, at int) (_ Row, ok bool) {
	if v.Type.Array || !b.hasFields(v) {
		return Row{}, false
	}
	return b.fields(v, at), true
}

// field binds (v).name.
func (b *Binder) field(v sqlfunc.Value, name string, at int) sqlfunc.Value {
	switch system := sqlfunc.Field(v, name); {
	case v.Bad() || !system.Bad():
		return system
	case !v.Type.IsOpaque():
		return b.Errorf(pgerror.WrongObjectType, at, "read a member of jsonb with -> or ->>", "%s has no fields", v.Type)
	case b.composite(v.Type) == nil:
		return b.Errorf(pgerror.FeatureNotSupported, at, "declare them with CREATE TYPE … AS (…)",
			"the fields of %s are not known", v.Type)
	case name == "":
		return b.Errorf(pgerror.FeatureNotSupported, at, "list the fields", "(…).* is not supported")
	}
	row := b.fields(v, at)
	i := slices.Index(row.Names, name)
	if i < 0 {
		return b.Errorf(pgerror.UndefinedColumn, at, Suggest(name, row.Names), "%s has no field %s", v.Type, name)
	}
	return row.Values[i]
}

// hasFields reports whether JSON, unnest and tests for null see the fields of a value, or those of its elements.
func (b *Binder) hasFields(v sqlfunc.Value) bool {
	if v.Bad() || b.composite(v.Type.Elem()) == nil {
		return false
	}
	b.Note(plan.CompositeFields)
	return true
}

// withObjects converts a composite value or an hstore, or each element of an array of them, to t, which is json or
// jsonb. Other values stay as they are. A source can give any text for these types, and an invalid one becomes a string.
func (b *Binder) withObjects(v sqlfunc.Value, t sqlfunc.Type, at int) sqlfunc.Value {
	b.checkCastToJSON(v, at)
	if !v.Type.Elem().IsTime() { // JSON has its own format for those
		b.assumeStyles(v)
	}
	isHstore := !v.Bad() && v.Type.Elem().Extension() == sqltype.Hstore
	if isHstore {
		b.Note(plan.HstoreAsJSON)
	}
	switch {
	case !isHstore && !b.hasFields(v):
		return v
	case v.Type.Array:
		return sqlfunc.MapElements(v, func(e sqlfunc.Value) sqlfunc.Value { return b.withObjects(e, t, at) })
	}
	text := b.Call("||", at, v, sqlfunc.Constant(sqlfunc.Text, value.StringOf("")))
	if isHstore {
		return IfValue(sqlfunc.HasPairs(v), b.Call("hstore_to_"+t.Name(), at, v), b.Call("to_"+t.Name(), at, text))
	}
	return b.insideComposite(v.Type, at, func() sqlfunc.Value {
		return IfValue(sqlfunc.HasFields(v), b.rowJSON(b.fields(v, at), t, false, at), b.Call("to_"+t.Name(), at, text))
	})
}

// insideComposite calls bind, which descends into the fields of a composite type, unless that would never end.
func (b *Binder) insideComposite(t sqlfunc.Type, at int, bind func() sqlfunc.Value) sqlfunc.Value {
	d := b.composite(t)
	if slices.Contains(b.checking, d) {
		return b.Errorf(pgerror.StatementTooComplex, at, "", "the type %s contains itself", t)
	}
	b.checking = append(b.checking, d)
	defer func() { b.checking = b.checking[:len(b.checking)-1] }()
	return bind()
}
