package sqlfunc

import (
	"github.com/tridentd/tridentd/internal/base/aggfunc"
	"github.com/tridentd/tridentd/internal/compile/scalar"
)

// ListUse describes an expression that needs only some entries of a result of aggfunc.CollectBy.
type ListUse struct {
	List scalar.ColumnID
	// Fn lists the entries that it needs. The expression can read that list instead, unless Fn is aggfunc.Percentiles.
	Fn *aggfunc.Func
	// Percentile is set for aggfunc.Percentiles. NthEntry then replaces the expression.
	Percentile aggfunc.Percentile
}

// AsListUse recognizes a percentile, a mode, and the values of an aggregate with DISTINCT.
func AsListUse(e *scalar.Expr) (use ListUse, ok bool) {
	values := e
	switch e.Func {
	case unpackAll.scalar:
		use.Fn = aggfunc.CollectDistinct
	case mostFrequent.scalar:
		use.Fn = aggfunc.Mode
		values = e.Args[0]
	case discretePercentile.scalar, continuousPercentile.scalar:
		use.Fn = aggfunc.Percentiles
		values = e.Args[0]
		if use.Percentile, ok = percentileOf(e); !ok {
			return use, false
		}
	default:
		return use, false
	}
	if values.Func != unpackAll.scalar || values.Args[0].Op != scalar.Column {
		return use, false
	}
	use.List = values.Args[0].Column
	isDistinct := values.Name == "distinct"
	return use, isDistinct == (use.Fn == aggfunc.CollectDistinct)
}

// percentileOf describes a call of percentile_disc or percentile_cont, unless that fails.
func percentileOf(call *scalar.Expr) (p aggfunc.Percentile, ok bool) {
	share := call.Args[1]
	if share.Op != scalar.Constant || isNull(share) {
		return p, false
	}
	p = aggfunc.Percentile{Share: share.Value.Float(), Method: aggfunc.Discrete}
	if call.Func == continuousPercentile.scalar {
		p.Method = aggfunc.Continuous
	}
	return p, checkShare(p.Share) == nil
}

// NthEntry returns the value of entry n of a list, counted from 1, with the type and the spelling of the expression that
// it replaces. It is null if the list is shorter.
func NthEntry(list *scalar.Expr, n int, replaced *scalar.Expr) *scalar.Expr {
	e := unpackNth.call("", replaced.Type.Type, []*scalar.Expr{list, integer(n).X})
	e.Source = replaced.Source
	return e
}
