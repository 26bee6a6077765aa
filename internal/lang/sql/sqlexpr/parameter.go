package sqlexpr

import (
	"math"
	"strconv"

	"github.com/sqlc-dev/oliphant/ast"

	"github.com/tridentd/tridentd/internal/base/pgerror"
	"github.com/tridentd/tridentd/internal/compile/scalar"
	"github.com/tridentd/tridentd/internal/compile/sqlfunc"
)

// Parameters says what $1, $2 and so on stand for in an ad hoc query.
type Parameters struct {
	types     []*sqlfunc.Type // the types of the parameters, in a generic binding
	constants []sqlfunc.Value // the values of the parameters, in any other binding
	generic   bool
	inferring bool
	used      bool
	describes bool // see NullParameters
	deferred  bool // see Defers
}

// GenericParameters are supplied when the query runs: $n is scalar.Context.Parameters[n], and now() is the parameter 0.
// The types that are zero or missing are inferred from their first use.
func GenericParameters(types []sqlfunc.Type) *Parameters {
	p := &Parameters{generic: true}
	for _, t := range types {
		if t == (sqlfunc.Type{}) {
			t = sqlfunc.Unknown
		}
		p.types = append(p.types, new(t.Plain()))
	}
	return p
}

// ConstantParameters are bound as the given constants. A query needs them if it has a parameter where its plan depends
// on the value, as in the LIMIT of a subquery.
func ConstantParameters(constants []sqlfunc.Value) *Parameters {
	return &Parameters{constants: constants}
}

// NullParameters are ConstantParameters for a binding that only serves to find the types of the results.
func NullParameters(types []sqlfunc.Type) *Parameters {
	p := &Parameters{describes: true}
	for _, t := range types {
		p.constants = append(p.constants, sqlfunc.Null(t))
	}
	return p
}

// Defers is for a place that needs a constant. It reports whether the value may become one once the parameters are
// known. The caller then continues with any valid constant, and the binding cannot be run. p may be nil.
func (p *Parameters) Defers(v sqlfunc.Value) bool {
	if p == nil || v.Bad() {
		return false
	}
	standsIn := (p.inferring || p.describes) && v.X.Op == scalar.Constant
	if !standsIn && !isOfParameters(v) {
		return false
	}
	p.deferred = true
	return true
}

// Deferred reports whether Defers has returned true. p may be nil.
func (p *Parameters) Deferred() bool { return p != nil && p.deferred }

// Types returns the types of generic parameters after a binding. As in PostgreSQL, one that nothing decides is text.
func (p *Parameters) Types() (all []sqlfunc.Type) {
	for _, t := range p.types {
		all = append(all, known(sqlfunc.Value{Type: *t}).Type)
	}
	return all
}

// Inferred reports whether the binding has met a parameter without a type. It has then only served to find the Types.
func (p *Parameters) Inferred() bool { return p.inferring }

// Used reports whether the binding has met a generic parameter or now().
func (p *Parameters) Used() bool { return p.used }

func (p *Parameters) isGeneric() bool { return p != nil && p.generic }

func (p *Parameters) clock() sqlfunc.Value {
	p.used = true
	v := sqlfunc.Parameter(0, "now()", sqlfunc.Timestamptz)
	v.X.Type.Nullable = false
	return v
}

// maxParameters is the most that PostgreSQL's protocol can carry.
const maxParameters = math.MaxUint16

func (b *Binder) parameter(ref *ast.ParamRef) sqlfunc.Value {
	p := b.Parameters
	n := int(ref.Number)
	at := int(ref.Location)
	switch in := b.current(); {
	case in != nil && n >= 1 && n <= len(in.args):
		return in.args[n-1]
	case in != nil:
		return b.Errorf(pgerror.UndefinedParameter, at, "", "%s has no parameter $%d", in.name, n)
	case p == nil:
		return b.Errorf(pgerror.UndefinedParameter, at, "write the value", "parameters are not supported")
	case n < 1, n > maxParameters, !p.generic && n > len(p.constants):
		return b.Errorf(pgerror.UndefinedParameter, at, "write the value", "there is no parameter $%d", n)
	case !p.generic:
		return p.constants[n-1]
	}
	for len(p.types) < n {
		p.types = append(p.types, new(sqlfunc.Unknown))
	}
	p.used = true
	t := p.types[n-1]
	if *t == sqlfunc.Unknown {
		p.inferring = true
		return sqlfunc.Untyped(t)
	}
	return sqlfunc.Parameter(n, "$"+strconv.Itoa(n), *t)
}
