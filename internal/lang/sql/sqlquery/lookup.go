package sqlquery

import (
	"slices"
	"strings"

	"github.com/sqlc-dev/oliphant/ast"

	"github.com/tridentd/tridentd/internal/base/pgerror"
	"github.com/tridentd/tridentd/internal/compile/algebra"
	"github.com/tridentd/tridentd/internal/compile/scalar"
	"github.com/tridentd/tridentd/internal/compile/sqlfunc"
	"github.com/tridentd/tridentd/internal/lang/sql/parse"
)

// lookupJoin is a join with FOR SYSTEM_TIME AS OF while it is being bound.
type lookupJoin struct {
	*block
	clause      *parse.SystemTime
	kind        algebra.Kind
	left, right source
}

// rightSide returns the right side of a join without its FOR SYSTEM_TIME. The clause is nil unless the join is a lookup.
// An ad hoc query sees only current rows, so there proctime() gives a plain join.
func (k *block) rightSide(j *ast.JoinExpr) (*ast.Node, *parse.SystemTime) {
	clause := parse.AsSystemTime(j.Rarg)
	switch {
	case clause == nil:
		return j.Rarg, nil
	case j.Jointype != ast.JoinType_JOIN_INNER && j.Jointype != ast.JoinType_JOIN_LEFT:
		k.refuseSystemTime(clause)
	case !k.ids.Once:
		return clause.Table, clause
	case clause.Time != nil:
		k.Errorf(pgerror.FeatureNotSupported, clause.At, "put the join in a materialized view, and read that",
			"an ad hoc query cannot read the history of a table")
	}
	return clause.Table, nil
}

func (k *block) refuseSystemTime(clause *parse.SystemTime) {
	k.Errorf(pgerror.FeatureNotSupported, clause.At, parse.SystemTimeHint,
		"FOR SYSTEM_TIME is only for the right side of an inner or a left join")
}

func (j lookupJoin) refuse(hint, format string, args ...any) {
	j.Errorf(pgerror.FeatureNotSupported, j.clause.At, hint, format, args...)
}

// bind returns the rows of the join. s is the scope in which its conditions have been bound.
func (j lookupJoin) bind(on []*expr, s *scope) *algebra.Node {
	n := &algebra.Node{Op: algebra.Lookup, Name: j.clause.Table.GetRangeVar().Relname, Mentions: []int{j.clause.At}}
	n.Kind = j.kind
	n.Finds = j.finds(n.Name)
	switch {
	case len(*s.steps) > 0:
		j.refuse("move it to WHERE", "the condition of a join with FOR SYSTEM_TIME cannot have a subquery or a volatile call")
	case len(j.right.node.Free()) > 0:
		j.refuse("move the condition to ON", "%s cannot read an enclosing query, because it is looked up", n.Name)
	case j.clause.Time != nil:
		n.Order = j.eventTime()
	}
	if j.failed() {
		return single()
	}
	key, values, rest := j.splitConditions(algebra.Conjuncts(on...), n.FindsInTable())
	if it := j.right.items[0]; n.FindsInTable() && len(key) < len(it.key) {
		j.refuse("compare each column with = to a value of its type, which may need a cast",
			"FOR SYSTEM_TIME needs the whole primary key of %s in ON: %s", n.Name, strings.Join(it.table.Key, ", "))
		return single()
	}
	table := j.right.node
	if n.Finds == algebra.ViewRow {
		table, key, values = j.withStorableKey(key, values)
	}
	rows, sought := j.ids.Compute(j.left.node, "key", values...)
	n.In = []*algebra.Node{rows, table}
	n.Columns = [][]algebra.ID{sought, key}
	if j.kind == algebra.Inner || rest == nil {
		return algebra.Where(n, rest...)
	}
	return j.nullUnless(n, rest)
}

// finds checks the relation that is looked up, and returns the kind of the lookup.
func (j lookupJoin) finds(name string) algebra.Found {
	table := j.right.items[0].table
	isTable := table != nil && table.Select == nil
	switch {
	case isTable && table.Key == nil:
		j.refuse("declare its PRIMARY KEY", "FOR SYSTEM_TIME needs a key, and %s has none", name)
	case isTable && j.clause.Time == nil:
		return algebra.TableRow
	case j.clause.Time == nil:
		return algebra.ViewRow
	case !isTable:
		j.refuse("join the table itself, or write AS OF proctime()", "%s has no history, because it is not a table", name)
	case !table.HasHistory:
		j.refuse("give it the options event_time and history, as in history = '30d', or write AS OF proctime()",
			"table %s has no history", name)
	}
	return algebra.TableVersion
}

// eventTime returns the algebra.Node.Order of an as-of lookup. The planner checks that it is the event time.
func (j lookupJoin) eventTime() []algebra.Sort {
	v := j.scope(j.left.names, "AS OF").value(j.clause.Time)
	if v.Bad() {
		return nil
	}
	if !j.left.node.Has(v.X.Column) {
		j.refuse("name the column that is the stream's event_time", "AS OF needs a column of the left side of the join")
	}
	return []algebra.Sort{{Column: v.X.Column}}
}

// splitConditions finds the columns of the right side that must equal values of the left side. For a table, it takes
// only those of the primary key. rest has the conditions that remain to be tested.
func (j lookupJoin) splitConditions(on []*expr, isTable bool) (key []algebra.ID, values, rest []*expr) {
	it := j.right.items[0]
	var implied []*expr
	for _, c := range it.columns {
		if isTable && !slices.Contains(it.key, c.X.Column) {
			continue
		}
		for _, condition := range on {
			value, isExact := j.soughtValue(condition, c.Value)
			if value == nil {
				continue
			}
			key = append(key, c.X.Column)
			values = append(values, value)
			if isExact {
				implied = append(implied, condition)
			}
			break
		}
	}
	for _, condition := range on {
		if !slices.Contains(implied, condition) {
			rest = append(rest, condition)
		}
	}
	return key, values, rest
}

// soughtValue returns the only value of a column that can satisfy a condition, or nil. isExact says that it does.
func (j lookupJoin) soughtValue(condition *expr, column sqlfunc.Value) (_ *expr, isExact bool) {
	op, value, own, ok := sqlfunc.AsComparison(condition)
	if !ok || op != "=" {
		return nil, false
	}
	if slices.ContainsFunc(value.Columns(), j.right.node.Has) {
		value, own = own, value
	}
	switch {
	case slices.ContainsFunc(value.Columns(), j.right.node.Has), !slices.Equal(own.Columns(), []algebra.ID{column.X.Column}):
		return nil, false
	case own.Op == scalar.Column && column.Type == sqlfunc.Float4 && j.right.items[0].key != nil:
		return sqlfunc.Output(sqlfunc.Value{X: value, Type: column.Type}), false // as the table stores it
	case own.Op == scalar.Column:
		return value, true
	case !column.Type.Is(sqlfunc.Char) || !column.Type.IsEqualityKey():
		return nil, false
	}
	// A char(n) is compared without its padding, and stored with it.
	column.X = scalar.NewColumn(scalar.Source{}, column.X.Column, own.Args[0].Type)
	if !own.Equal(sqlfunc.Key(column)) && !own.Equal(j.Cast(column, sqlfunc.Text, sqlfunc.Explicit, j.clause.At).X) {
		return nil, false
	}
	return j.Cast(sqlfunc.Value{X: value, Type: sqlfunc.Text}, column.Type, sqlfunc.Explicit, j.clause.At).X, false
}

// withStorableKey returns the rows of a view by a key that is neither empty nor null, and the values to seek for it.
func (j lookupJoin) withStorableKey(key []algebra.ID, values []*expr) (*algebra.Node, []algebra.ID, []*expr) {
	rows := j.right.node
	for _, id := range key {
		rows = algebra.Where(rows, sqlfunc.NotNull(rows.Ref(id)))
	}
	if key == nil {
		values = []*expr{algebra.Int(0)}
		rows, key = j.ids.Compute(rows, "key", values...)
	}
	return rows, key, values
}

// nullUnless makes the columns that a left lookup has found null unless they satisfy some conditions.
func (j lookupJoin) nullUnless(lookup *algebra.Node, conditions []*expr) *algebra.Node {
	table, renamed := j.copyTree(lookup.In[1])
	lookup = renamed.Node(lookup).On(lookup.In[0], table)
	isFound := sqlfunc.NotNull(table.Ref(lookup.Columns[1][0]))
	matches := sqlfunc.If(isFound, sqlfunc.IsTrue(renamed.Expr(sqlfunc.And(conditions...))), sqlfunc.Truth(false))
	rows, matched := j.ids.Compute(lookup, "matched", matches)
	project := &algebra.Node{Op: algebra.Project, In: []*algebra.Node{rows}, Into: j.right.node.Output()}
	for _, c := range project.Into {
		project.Exprs = append(project.Exprs, sqlfunc.If(rows.Ref(matched[0]), rows.Ref(renamed.Of(c.ID)), algebra.Null(c.Type)))
	}
	return project
}
