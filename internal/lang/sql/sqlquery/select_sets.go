package sqlquery

import (
	"slices"

	"github.com/sqlc-dev/oliphant/ast"

	"github.com/tridentd/tridentd/internal/base/pgerror"
	"github.com/tridentd/tridentd/internal/base/sqltype"
	"github.com/tridentd/tridentd/internal/compile/algebra"
	"github.com/tridentd/tridentd/internal/compile/sqlfunc"
	"github.com/tridentd/tridentd/internal/lang/sql/sqlexpr"
)

// setResult binds a set-returning function in a SELECT list.
func (s *scope) setResult(call *ast.FuncCall) sqlfunc.Value {
	at := int(call.Location)
	var set *sqlfunc.Set
	var element *expr
	switch {
	case len(*s.sets) == 0:
		var position algebra.Column
		set, element, position = s.elements(call)
		*s.sets = byPosition(position)
	case s.outermost.AdHoc == nil:
		return s.Errorf(pgerror.FeatureNotSupported, at, "move them to FROM",
			"a SELECT list can have only one set-returning function")
	default:
		set, element = s.besideFirstSet(call)
	}
	switch {
	case set == nil:
		return sqlfunc.Value{}
	case set.Element == sqltype.Numbered:
		return sqlfunc.Value{X: element, Type: set.Element}
	case len(set.Names) > 1:
		return s.Errorf(pgerror.FeatureNotSupported, at, "move it to FROM",
			"%s() has several columns", sqlexpr.FuncName(call))
	}
	return set.Columns(element)[0]
}

// besideFirstSet binds a further set-returning function of a SELECT list. As in PostgreSQL, the nth row has the nth
// result of each, and nulls for those that have ended.
func (s *scope) besideFirstSet(call *ast.FuncCall) (_ *sqlfunc.Set, element *expr) {
	set := s.SetReturning(call, s)
	if set == nil || s.failed() || s.groups != nil && !s.groups.check(set.List.Columns()) {
		return nil, nil
	}
	first := s.advanceSets(set.List.Columns()...)
	if first == nil {
		s.Errorf(pgerror.FeatureNotSupported, int(call.Location), "move them to FROM",
			"set-returning functions that are nested, or are in several keys of GROUP BY, are not supported")
		return nil, nil
	}
	first.Exprs[0] = set.Beside(first.Exprs[0])
	return set, set.At((*s.sets)[0].X)
}

// advanceSets reorders the steps, so that the one that makes the rows of the scope's set-returning functions follows
// only those that compute its lists and the given columns. It returns that step, or nil if there is no such order.
func (s *scope) advanceSets(needed ...algebra.ID) *algebra.Node {
	position := (*s.sets)[0].X.Column
	i := slices.IndexFunc(*s.steps, func(step *algebra.Node) bool { return defines(step, position) })
	if i < 0 {
		return nil
	}
	unnest := (*s.steps)[i]
	needed = slices.Concat(needed, unnest.Uses())
	var earlier, later steps
	for _, step := range slices.Backward(*s.steps) {
		switch isNeeded := defines(step, needed...); {
		case step == unnest && isNeeded:
			return nil
		case isNeeded:
			earlier.add(step)
			needed = append(needed, readBy(step)...)
		case step != unnest:
			later.add(step)
		}
	}
	*s.steps = slices.Concat(later, steps{unnest}, earlier)
	slices.Reverse(*s.steps)
	return unnest
}

// defines reports whether a step adds one of the columns to its input.
func defines(step *algebra.Node, columns ...algebra.ID) bool {
	if step.Op == algebra.Join {
		return slices.ContainsFunc(columns, step.In[1].Has)
	}
	return slices.ContainsFunc(step.Into, func(c algebra.Column) bool { return slices.Contains(columns, c.ID) })
}

// readBy lists the columns that a step or its subquery reads.
func readBy(step *algebra.Node) []algebra.ID {
	if step.Op == algebra.Join {
		return slices.Concat(step.Uses(), step.In[1].Free())
	}
	return step.Uses()
}

// unnestSeveral binds unnest(a, b) in FROM, which is the SELECT list unnest(a), unnest(b). It leaves out the node.
func (s *scope) unnestSeveral(call *ast.FuncCall, ordinality bool) (r relation) {
	at := int(call.Location)
	s.sets = &r.order
	for _, array := range call.Args {
		one := &ast.FuncCall{Funcname: call.Funcname, Args: []*ast.Node{array}, Location: call.Location}
		r.columns = append(r.columns, column{s.setResult(one), "unnest", at})
	}
	if ordinality {
		r.columns = append(r.columns, column{r.order[0].Value, "ordinality", at})
	}
	return r
}

// tableFunction returns the relation that stands for a call without arguments, such as pg_get_keywords(), or nil.
func (k *block) tableFunction(f *ast.RangeFunction, call *ast.FuncCall) *ast.RangeVar {
	if call == nil || len(call.Args) > 0 || f.Ordinality || k.Extension == nil {
		return nil
	}
	name := sqlexpr.FuncName(call)
	v := &ast.RangeVar{Schemaname: "pg_catalog", Relname: name + "()", Alias: f.Alias, Location: call.Location}
	if Find(k.catalog, nil, v) == nil {
		return nil
	}
	if v.Alias == nil {
		v.Alias = &ast.Alias{Aliasname: name}
	}
	return v
}
