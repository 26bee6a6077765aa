package sqlfile

import (
	"cmp"
	"slices"
	"strings"

	"github.com/sqlc-dev/oliphant/ast"

	"github.com/tridentd/tridentd/internal/base/sqltype"
	"github.com/tridentd/tridentd/internal/lang/sql/parse"
	"github.com/tridentd/tridentd/internal/lang/sql/sqlexpr"
)

// createCast notes a cast that has a function. Any other gives what the built-in conversion does, if there is one.
func (r *reader) createCast(s *ast.CreateCastStmt) {
	from, fromCounts := r.binder.NewCastType(s.Sourcetype)
	to, toCounts := r.binder.NewCastType(s.Targettype)
	if s.Func != nil && fromCounts && toCounts {
		c := sqlexpr.DeclaredCast{From: from, To: to, Function: r.implementation(s.Func.Objname), At: r.at}
		r.overrides.Casts = append(r.overrides.Casts, c)
	}
}

func (r *reader) implementation(name []*ast.Node) sqlexpr.Implementation {
	return sqlexpr.Implementation{Name: name, SearchPath: r.binder.SearchPath}
}

func functionName(f *ast.ObjectWithArgs) string { return strings.Join(parse.Names(f.Objname), ".") }

// dropCasts removes the casts that a statement drops, by their types or together with a type or a function.
func (r *reader) dropCasts(s *ast.DropStmt) {
	typeOf := func(n *ast.Node) sqlexpr.CastType {
		t, _ := r.binder.NewCastType(n.GetTypeName())
		return t
	}
	cascades := s.Behavior == ast.DropBehavior_DROP_CASCADE
	for _, n := range s.Objects {
		r.overrides.Casts = slices.DeleteFunc(r.overrides.Casts, func(c sqlexpr.DeclaredCast) bool {
			switch s.RemoveType {
			case ast.ObjectType_OBJECT_CAST:
				return c.Converts(typeOf(n.GetList().Items[0]), typeOf(n.GetList().Items[1]))
			case ast.ObjectType_OBJECT_TYPE:
				return cascades && (c.From == typeOf(n) || c.To == typeOf(n))
			case ast.ObjectType_OBJECT_FUNCTION:
				return cascades && c.Function.String() == functionName(n.GetObjectWithArgs())
			default:
				return false
			}
		})
	}
}

// createOperator notes a CREATE OPERATOR, and ignores the other kinds of definitions.
func (r *reader) createOperator(s *ast.DefineStmt) {
	if s.Kind != ast.ObjectType_OBJECT_OPERATOR {
		return
	}
	options := map[string]*ast.Node{}
	for _, n := range s.Definition {
		options[n.GetDefElem().Defname] = n.GetDefElem().Arg
	}
	function := cmp.Or(options["function"], options["procedure"]).GetTypeName().GetNames()
	o := sqlexpr.DeclaredOperator{Name: r.newTypeName(s.Defnames), Function: r.implementation(function), At: r.at}
	o.Operands, o.OfDomain = r.operandTypes(options["leftarg"], options["rightarg"])
	r.overrides.Operators = append(r.overrides.Operators, o)
}

// operandTypes resolves the types of an operator. A domain is replaced by its base type.
func (r *reader) operandTypes(names ...*ast.Node) (all []sqltype.Type, hasDomain bool) {
	for _, n := range names {
		if n.GetTypeName() == nil { // a prefix operator has no left operand
			continue
		}
		t, isPlain := r.binder.NewCastType(n.GetTypeName())
		hasDomain = hasDomain || !isPlain
		all = append(all, t.Type)
	}
	return all, hasDomain
}

// dropOperators removes the operators that a statement drops, by their types or together with their function.
func (r *reader) dropOperators(s *ast.DropStmt) {
	for _, n := range s.Objects {
		object := n.GetObjectWithArgs()
		r.overrides.Operators = slices.DeleteFunc(r.overrides.Operators, func(o sqlexpr.DeclaredOperator) bool {
			if s.RemoveType == ast.ObjectType_OBJECT_OPERATOR {
				operands, ofDomain := r.operandTypes(object.Objargs...)
				return o.Name == r.newTypeName(object.Objname) && slices.Equal(o.Operands, operands) && o.OfDomain == ofDomain
			}
			return object != nil && s.Behavior == ast.DropBehavior_DROP_CASCADE && o.Function.String() == functionName(object)
		})
	}
}

// redefineInOverrides is the part of redefine for casts and operators.
func (r *reader) redefineInOverrides(old, changed sqltype.Type) {
	for i, c := range r.overrides.Casts {
		r.overrides.Casts[i].From.Type = c.From.Type.Redefined(old, changed)
		r.overrides.Casts[i].To.Type = c.To.Type.Redefined(old, changed)
	}
	for _, o := range r.overrides.Operators {
		for i, t := range o.Operands {
			o.Operands[i] = t.Redefined(old, changed)
		}
	}
}
