package sqlexpr

import (
	"slices"

	"github.com/sqlc-dev/oliphant/ast"

	"github.com/tridentd/tridentd/internal/base/pgerror"
	"github.com/tridentd/tridentd/internal/compile/scalar"
	"github.com/tridentd/tridentd/internal/compile/sqlfunc"
	"github.com/tridentd/tridentd/internal/lang/sql/parse"
)

// A column of a domain has the base type, and its source has checked the constraints. A cast to a domain checks them here.

// isConstrained reports whether d is a domain with constraints. d may be nil.
func (d *DeclaredType) isConstrained() bool {
	return d != nil && (d.NotNull || len(d.Checks) > 0 || d.Base.isConstrained())
}

// asDeclared completes a cast to the named type: if that is a domain, the value fails where it violates a constraint.
func (b *Binder) asDeclared(v sqlfunc.Value, n *ast.TypeName, s Scope) sqlfunc.Value {
	_, declared := b.FindType(n.Names)
	if !v.Bad() && declared.isConstrained() && n.ArrayBounds != nil {
		return b.Errorf(pgerror.FeatureNotSupported, int(n.Location), "cast to "+v.Type.String(),
			"a cast to an array of a domain that has constraints is not supported")
	}
	if declared == nil {
		return v
	}
	return b.inDomainFrom(declared.origin, v, declared, int(n.Location), s)
}

// inDomainFrom is inDomain for a domain of any file. Mistakes in another file are reported at the given offset.
func (b *Binder) inDomainFrom(from *origin, v sqlfunc.Value, declared *DeclaredType, at int, s Scope) sqlfunc.Value {
	if from == nil {
		return b.inDomain(v, declared, s)
	}
	b.Within(from.file, from.locale, from.types, func() { v = b.inDomain(v, declared, s) }, func(m *parse.Error) {
		m.Offset = at
		m.Msg = "in a constraint of the domain: " + m.Msg
		m.Cause = nil
	})
	return v
}

// inDomain returns a value that fails where it violates a constraint of d, which may be nil.
func (b *Binder) inDomain(v sqlfunc.Value, d *DeclaredType, s Scope) sqlfunc.Value {
	if v.Bad() || !d.isConstrained() {
		return v
	}
	if slices.Contains(b.checking, d) {
		return b.Errorf(pgerror.StatementTooComplex, int(d.Checks[0].Location), "",
			"a constraint of this domain casts to the domain itself")
	}
	v = b.inDomain(v, d.Base, s)
	b.checking = append(b.checking, d)
	defer func() { b.checking = b.checking[:len(b.checking)-1] }()
	subject := v
	if d.NotNull && !v.Bad() {
		v = failingIf(sqlfunc.IsNull(v.X), v, pgerror.NotNullViolation, "the value is null, and its domain is declared NOT NULL")
	}
	for _, check := range d.Checks {
		holds := b.condition(check.RawExpr, &domainScope{query: s, binder: b, value: subject}, "CHECK")
		if anyBad(v, holds) {
			return sqlfunc.Value{}
		}
		v = failingIf(sqlfunc.Not(holds.X), v, pgerror.CheckViolation,
			"the value violates the CHECK constraint "+check.Conname+" of its domain")
	}
	return v
}

func failingIf(condition *scalar.Expr, v sqlfunc.Value, code pgerror.Code, message string) sqlfunc.Value {
	v.X = sqlfunc.If(condition, sqlfunc.Fail(code, message, v.X.Type.Type), v.X)
	if v.Text != nil {
		v.Text = sqlfunc.If(condition, sqlfunc.Fail(code, message, v.Text.Type.Type), v.Text)
	}
	return v
}

// domainScope is the scope of a domain's CHECK, whose only name is VALUE.
type domainScope struct {
	query  Scope // the scope that contains the cast; may be nil
	binder *Binder
	value  sqlfunc.Value
}

func (s *domainScope) Column(ref *ast.ColumnRef) sqlfunc.Value {
	if !slices.Equal(parse.Names(ref.Fields), []string{"value"}) {
		return s.binder.Errorf(pgerror.UndefinedColumn, int(ref.Location), "",
			"the CHECK of a domain can refer only to VALUE")
	}
	return s.value
}

func (s *domainScope) Aggregate(call *ast.FuncCall) sqlfunc.Value {
	return s.refuse(pgerror.GroupingError, call.Location, "an aggregate")
}

func (s *domainScope) Window(call *ast.FuncCall) sqlfunc.Value {
	return s.refuse(pgerror.WindowingError, call.Location, "a window function")
}

func (s *domainScope) Subquery(link *ast.SubLink) sqlfunc.Value {
	if s.query == nil {
		return s.refuse(pgerror.FeatureNotSupported, link.Location, "a subquery")
	}
	return s.query.Subquery(link)
}

func (s *domainScope) refuse(code pgerror.Code, at int32, what string) sqlfunc.Value {
	return s.binder.Errorf(code, int(at), "", "the CHECK of a domain cannot have %s", what)
}

func (*domainScope) Other(*ast.Node) (sqlfunc.Value, bool) { return sqlfunc.Value{}, false }

func (*domainScope) Bound(_ *ast.Node, v sqlfunc.Value) sqlfunc.Value { return v }

// outsideDomains returns the scope of the query in which a CHECK is bound, or any other scope itself.
func outsideDomains(s Scope) Scope {
	if check, ok := s.(*domainScope); ok && check.query != nil {
		return outsideDomains(check.query)
	}
	return s
}
