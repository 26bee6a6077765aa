package sqlquery

import (
	"slices"

	"github.com/sqlc-dev/oliphant/ast"

	"github.com/tridentd/tridentd/internal/base/pgerror"
	"github.com/tridentd/tridentd/internal/base/sqltype"
	"github.com/tridentd/tridentd/internal/base/types"
	"github.com/tridentd/tridentd/internal/compile/algebra"
	"github.com/tridentd/tridentd/internal/compile/sqlfunc"
	"github.com/tridentd/tridentd/internal/lang/sql/parse"
	"github.com/tridentd/tridentd/internal/lang/sql/sqlexpr"
)

// setCalls are the set-returning functions of a SELECT list or of GROUP BY. As in PostgreSQL, those that are nested
// equally deep make their rows together: the nth row has the nth result of each, and nulls for those that have ended.
type setCalls struct {
	bound     []boundSet
	positions []algebra.Column // number the rows of each depth
	depth     int              // how deep the calls are nested in the arguments that are being bound
}

type boundSet struct {
	call   *ast.Node
	result sqlfunc.Value
	depth  int // 0 if its arguments have no such call
}

// order returns the order of the rows that the outermost calls make.
func (c *setCalls) order() []sortKey {
	if len(c.positions) == 0 {
		return nil
	}
	return byPosition(c.positions[len(c.positions)-1])
}

// setResult binds one of the scope's setCalls. Equal calls share their result.
func (s *scope) setResult(call *ast.FuncCall) sqlfunc.Value {
	sets, outerDepth := s.sets, s.sets.depth
	own := boundSet{call: &ast.Node{Node: &ast.Node_FuncCall{FuncCall: call}}}
	if i := slices.IndexFunc(sets.bound, func(b boundSet) bool { return parse.Equal(b.call, own.call) }); i >= 0 {
		own = sets.bound[i]
	} else {
		sets.depth = 0
		set := s.SetReturning(call, s)
		own.depth = sets.depth
		own.result = s.addSet(call, set, own.depth)
		sets.bound = append(sets.bound, own)
	}
	sets.depth = max(outerDepth, own.depth+1)
	return own.result
}

// addSet adds a set to the rows of its depth, and returns its result. set is nil after a mistake.
func (s *scope) addSet(call *ast.FuncCall, set *sqlfunc.Set, depth int) sqlfunc.Value {
	var element *expr
	switch {
	case set == nil || s.groups != nil && !s.groups.check(set.List.Columns()):
		return sqlfunc.Value{}
	case depth >= len(s.sets.positions):
		position := s.ids.New("ordinality", types.Int.Type)
		s.sets.positions = append(s.sets.positions, position)
		element = s.elementOf(set, position)
	case s.failed():
		return sqlfunc.Value{}
	default:
		position := s.sets.positions[depth]
		first := s.advanceSets(position.ID, set.List.Columns()...)
		if first == nil {
			return s.Errorf(pgerror.FeatureNotSupported, int(call.Location), "move it to FROM",
				"a set-returning function cannot depend on another one through a condition")
		}
		first.Exprs[0] = set.Beside(first.Exprs[0])
		element = set.At(position.Ref())
	}
	switch {
	case set.Element == sqltype.Numbered:
		return sqlfunc.Value{X: element, Type: set.Element}
	case len(set.Names) > 1:
		return s.Errorf(pgerror.FeatureNotSupported, int(call.Location), "move it to FROM",
			"%s() has several columns", sqlexpr.FuncName(call))
	}
	return set.Columns(element)[0]
}

// advanceSets reorders the steps, so that the one that makes the rows that position numbers follows
// only those that compute its lists and the given columns. It returns that step, or nil if there is no such order.
func (s *scope) advanceSets(position algebra.ID, needed ...algebra.ID) *algebra.Node {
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
	s.sets = new(setCalls)
	name := call.Funcname
	if len(name) == 1 { // PostgreSQL considers no declared function here
		name = []*ast.Node{{Node: &ast.Node_String_{String_: &ast.String{Sval: "pg_catalog"}}}, name[0]}
	}
	for _, array := range call.Args {
		one := &ast.FuncCall{Funcname: name, Args: []*ast.Node{array}, Location: call.Location}
		r.columns = append(r.columns, column{Value: s.setResult(one).WithCollation(s.CollationOf(array)), name: "unnest", at: at})
	}
	r.order = s.sets.order()
	if r.order == nil {
		return relation{}
	}
	if ordinality {
		r.columns = append(r.columns, column{Value: r.order[0].Value, name: "ordinality", at: at})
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
