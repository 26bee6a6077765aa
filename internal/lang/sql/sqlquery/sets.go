package sqlquery

import (
	"fmt"
	"strings"

	"github.com/tridentd/tridentd/internal/base/aggfunc"
	"github.com/tridentd/tridentd/internal/base/pgerror"
	"github.com/tridentd/tridentd/internal/base/types"
	"github.com/tridentd/tridentd/internal/compile/algebra"
	"github.com/tridentd/tridentd/internal/compile/scalar"
	"github.com/tridentd/tridentd/internal/compile/sqlfunc"
	"github.com/tridentd/tridentd/internal/lang/sql/sqlexpr"
)

// valuesList binds VALUES. Its rows are the numbers of the lists, and each column picks its value by that number.
func (k *block) valuesList() relation {
	s, index := k.scope(names{}, "VALUES"), k.ids.New("row", types.Int.Type)
	first := k.stmt.ValuesLists[0].GetList().Items
	columns, indices := make([][]sqlfunc.Value, len(first)), []*expr(nil)
	for row, list := range k.stmt.ValuesLists {
		items := list.GetList().Items
		if len(items) != len(first) {
			k.Errorf(pgerror.SyntaxError, k.offset(items[0]), "",
				"this row of VALUES has %d values, and the first has %d", len(items), len(first))
			return unknownRelation()
		}
		for i, n := range items {
			columns[i] = append(columns[i], k.Bind(n, s))
		}
		indices = append(indices, algebra.Int(int64(row)))
	}
	r := relation{node: s.steps.over(constantRows("VALUES", k.offset(first[0])))}
	if len(indices) > 1 {
		r.node, r.order = constants(r.node, indices, index), byPosition(index)
	}
	for i, values := range columns {
		c := column{name: fmt.Sprint("column", i+1), at: k.offset(first[i])}
		values = k.Unify("VALUES", c.at, values...)
		if !k.failed() {
			c.Value = pick(index.Ref(), 0, values)
		}
		r.columns = append(r.columns, c)
	}
	return r
}

// setOperation binds UNION, INTERSECT or EXCEPT. The last two count each row on both sides of a union.
func (k *block) setOperation() relation {
	op := strings.TrimPrefix(k.stmt.Op.String(), "SETOP_")
	sides := [2]relation{k.query(k.stmt.Larg, k.outer, k.with), k.query(k.stmt.Rarg, k.outer, k.with)}
	switch l, r := len(sides[0].columns), len(sides[1].columns); {
	case sides[0].unknown || sides[1].unknown:
		return unknownRelation()
	case l != r:
		k.Errorf(pgerror.SyntaxError, k.locate(k.stmt.Rarg), "", "the queries of %s have %d and %d columns", op, l, r)
		return unknownRelation()
	}
	r, isLeft := k.union(op, sides)
	written := construct(algebra.SetOperation, op, k.locate(k.stmt.Rarg))
	switch {
	case k.failed(), op == "UNION" && k.stmt.All:
		return r
	case op == "UNION":
		return k.distinct(r, nil, written)
	}
	g := &grouping{binder: k.binder, input: r.node, construct: written}
	for i, c := range r.columns {
		r.columns[i].Value = g.key(k.Ordered(c.Value, c.at), c.name).result
	}
	if k.failed() {
		return r
	}
	left := g.call(algebra.Call{Fn: aggfunc.CountIf.Name, Args: []*expr{isLeft}}, types.Int)
	right := g.call(algebra.Call{Fn: aggfunc.CountIf.Name, Args: []*expr{sqlfunc.Not(isLeft)}}, types.Int)
	r.node = g.groups()
	switch zero := algebra.Int(0); {
	case !k.stmt.All && op == "INTERSECT":
		r.node = algebra.Where(r.node, sqlfunc.Compare(">", left, zero), sqlfunc.Compare(">", right, zero))
	case !k.stmt.All:
		r.node = algebra.Where(r.node, sqlfunc.Compare("=", right, zero))
	case op == "INTERSECT":
		r.node = k.repeat(r.node, sqlfunc.If(sqlfunc.Compare("<", left, right), left, right))
	default:
		r.node = k.repeat(r.node, new(scalar.Builder).Call(scalar.Source{}, scalar.Operator("-", 2), left, right))
	}
	return r
}

// union returns all rows of both sides, and the condition that a row comes from the left one.
func (k *block) union(op string, sides [2]relation) (r relation, isLeft *expr) {
	union := &algebra.Node{Op: algebra.Union}
	var exprs [2][]*expr
	add := func(name string, left, right *expr) *expr {
		c := k.ids.New(name, left.Type.Type)
		exprs[0] = append(exprs[0], left)
		exprs[1] = append(exprs[1], right)
		union.Into = append(union.Into, c)
		return scalar.NewColumn(scalar.Source{Text: name}, c.ID, types.Type{Type: c.Type, Nullable: left.Type.Nullable || right.Type.Nullable})
	}
	for i, c := range sides[0].columns {
		other := sides[1].columns[i]
		if c.placedBy != other.placedBy { // the sides are matched by position
			k.AssumeOrder(sqlexpr.SamePositions, c.placedBy, other.placedBy)
		}
		both := k.Unify(op, other.at, c.Value, other.Value)
		c.Value = sqlfunc.Value{Type: both[0].Type, Collation: both[0].Collation}
		if !both[0].Bad() && !both[1].Bad() {
			c.X = add(c.name, both[0].X, both[1].X)
			if both[0].Text != nil && both[1].Text != nil {
				c.Text = add(c.name+"_text", both[0].Text, both[1].Text)
			}
		}
		r.columns = append(r.columns, c)
	}
	isLeft = add("is_left", sqlfunc.True(), sqlfunc.False())
	r.node = single()
	if k.failed() {
		return r, isLeft
	}
	for i, side := range sides {
		in, columns := k.ids.Compute(side.node, "value", exprs[i]...)
		union.In = append(union.In, in)
		union.Columns = append(union.Columns, columns)
	}
	r.node = union
	return r, isLeft
}

// repeat makes the given number of copies of each row.
func (k *block) repeat(n *algebra.Node, copies *expr) *algebra.Node {
	return &algebra.Node{
		Op: algebra.Unnest, In: []*algebra.Node{n}, Exprs: []*expr{sqlfunc.Series(algebra.Int(1), copies)},
		Into: []algebra.Column{k.ids.New("copy", types.Int.Type)}, Settings: algebra.Settings{Distinct: true},
	}
}
