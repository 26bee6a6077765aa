package continuity

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/tridentd/tridentd/internal/base/sqltype"
	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/compile/rel"
	"github.com/tridentd/tridentd/internal/compile/scalar"
	"github.com/tridentd/tridentd/internal/compile/sqlfunc"
)

// version has the terms of one plan.
type version struct {
	nodes     []rel.Node // each after its inputs
	deriver   rel.Deriver
	operators map[string]rel.Operator // by the names of their states
	renamed   map[string]string       // the new names of sources
	ignores   ignored
	// withCaseRules has the exact terms of the same plan. It is set only with ignored.caseRules.
	withCaseRules *version

	fieldOf  map[rel.ColumnID]field        // the columns of sources and tables, before and after their conversion
	declared map[field]sqlfunc.Declaration // only for those that a query reads

	nullsEdited map[field]bool    // the columns that are NOT NULL in only one version
	editedEnums map[string]string // the encodings of the new types, by those of the old ones

	kinds   map[rel.ColumnID]vec.Kind
	columns map[rel.ColumnID]term
	rows    map[rel.Node]term
	waits   map[rel.Node]waits
	outputs []output
}

// output is a column of a view or a sink.
type output struct {
	columnName
	cells []rel.ColumnID // see term.cells
}

type columnName struct{ relation, column string }

// newVersion finds the declarations in a plan. The terms depend on those of both versions, so describe adds them later.
func newVersion(p *rel.Plan, renamed map[string]string) *version {
	v := &version{
		nodes: p.Nodes(), operators: map[string]rel.Operator{}, renamed: renamed,
		fieldOf: map[rel.ColumnID]field{}, declared: map[field]sqlfunc.Declaration{},
		nullsEdited: map[field]bool{}, editedEnums: map[string]string{},
		kinds: map[rel.ColumnID]vec.Kind{}, columns: map[rel.ColumnID]term{}, rows: map[rel.Node]term{},
		waits: map[rel.Node]waits{},
	}
	decoded := map[rel.ColumnID]rel.Column{}
	for _, n := range v.nodes {
		if source, ok := v.sourceOf(n); ok {
			for _, c := range n.Defines() {
				v.fieldOf[c.ID] = field{source, c.Name}
				decoded[c.ID] = c
			}
			if s, ok := n.(*rel.Scan); ok && s.TimeExpr != nil {
				v.declare(s.Time, s.TimeExpr)
			}
			continue
		}
		if d, ok := n.(*rel.Dedup); ok && d.OfSource {
			for i, c := range d.Defines() {
				v.fieldOf[c.ID] = v.fieldOf[d.Inputs[0].Fields[i]]
				decoded[c.ID] = c
			}
			continue
		}
		for _, id := range readBy(n) {
			c, isDecoded := decoded[id]
			if _, isKnown := v.declared[v.fieldOf[id]]; isDecoded && !isKnown {
				v.declared[v.fieldOf[id]] = sqlfunc.Declaration{Type: sqltype.OfColumn(c.Type.Type)}
			}
		}
		if p, ok := n.(*rel.Project); ok {
			for i, into := range p.Into {
				from, _ := sqlfunc.DeclarationOf(p.Exprs[i])
				if c, isDecoded := decoded[from]; isDecoded && c.Name == into.Name {
					v.declare(into.ID, p.Exprs[i])
				}
			}
		}
	}
	return v
}

// readBy lists all columns that a node reads or stores.
func readBy(n rel.Node) []rel.ColumnID {
	all := n.Uses().All()
	if op, ok := n.(rel.Operator); ok {
		for _, in := range op.Base().Inputs {
			all = append(all, in.Fields...)
		}
	}
	return all
}

// declare notes a column that converts a decoded one to its declared type.
func (v *version) declare(into rel.ColumnID, conversion *scalar.Expr) {
	from, d := sqlfunc.DeclarationOf(conversion)
	v.fieldOf[into] = v.fieldOf[from]
	v.declared[v.fieldOf[from]] = d
}

// sourceOf returns the new name of the stream or the table whose rows a node is.
func (v *version) sourceOf(n rel.Node) (name string, ok bool) {
	if s, isScan := n.(*rel.Scan); isScan {
		name = s.Source
	} else if l, isTable := n.(*rel.Latest); isTable && slices.Contains(v.deriver.Of(l).Sources, l.State.Name) {
		name = l.State.Name
	}
	return cmp.Or(v.renamed[name], name), name != ""
}

// describe computes all terms.
func (v *version) describe() {
	for _, n := range v.nodes {
		if source, ok := v.sourceOf(n); ok {
			v.rows[n] = combine("source "+source, v.timeOf(n))
		} else if d, ok := n.(*rel.Dedup); ok && d.OfSource { // it is compared as a setting of the source
			v.rows[n] = v.rows[d.Inputs[0].From]
		} else if op, ok := n.(rel.Operator); ok {
			v.describeOperator(op)
		} else if step, ok := n.(rel.RowStep); ok {
			v.describeStep(step)
		}
		if w, ok := n.(*rel.Write); ok {
			for _, c := range w.Fields {
				v.outputs = append(v.outputs, output{columnName{w.Sink, c.Name}, v.columns[c.ID].cells})
			}
		}
		for _, c := range n.Defines() {
			v.kinds[c.ID] = c.Type.Kind
			if f, ok := v.fieldOf[c.ID]; ok {
				v.columns[c.ID] = v.fieldTerm(f)
			}
		}
	}
}

// fieldTerm leaves out the source, so that a key stays the same when a union gains a part. With ignored.joins, only the
// source tells the sides of a join apart.
func (v *version) fieldTerm(f field) term {
	t := combine("field " + f.name)
	if v.ignores.joins {
		t = combine(f.String())
	}
	t.fields[f] = true
	return t
}

// timeOf returns the term of a stream's event time.
func (v *version) timeOf(n rel.Node) term {
	if s, ok := n.(*rel.Scan); ok && s.Time != 0 {
		return v.fieldTerm(v.fieldOf[s.Time])
	}
	return term{}
}

func (v *version) describeStep(step rel.RowStep) {
	before := v.rows[step.Own().From]
	v.waits[step] = v.waits[step.Own().From]
	if p, ok := step.(*rel.Project); ok {
		v.rows[step] = before
		for i, into := range p.Into {
			v.columns[into.ID] = v.expr(p.Exprs[i])
		}
		return
	}
	own := combine(fmt.Sprintf("%T", step), v.exprs(step.Uses().Exprs)...)
	v.rows[step] = combine("step", before, own)
	for _, c := range step.Defines() {
		v.columns[c.ID] = own
	}
}

func (v *version) describeOperator(op rel.Operator) {
	x := op.Base()
	if x.State != nil {
		v.operators[x.State.Name] = op
	}
	v.describeResults(op)
	v.noteWaits(op)
	var parts []term
	for _, in := range x.Inputs {
		parts = append(parts, combine(fmt.Sprint("side ", in.Side), v.rows[in.From]))
	}
	slices.SortFunc(parts, byDigest)
	if view, ok := op.(*rel.View); ok {
		for _, c := range v.columnsOf(view) {
			v.outputs = append(v.outputs, output{columnName{x.Name, c.Name}, c.cells})
		}
	} else {
		parts = append(parts, v.keysOf(op)...)
	}
	if l, ok := op.(*rel.StateLookup); ok {
		parts = append(parts, v.rows[l.In])
	}
	v.rows[op] = combine(settingsOf(op)+intervalOf(op), parts...)
}

// onInputs returns the term of a column that each input of an operator may send.
func (v *version) onInputs(op rel.Operator, column func(*rel.Input) rel.ColumnID) term {
	var paths []term
	for _, in := range op.Base().Inputs {
		if id := column(in); id != 0 {
			paths = append(paths, v.columns[id])
		}
	}
	return oneOf(paths)
}

func (v *version) keyOf(op rel.Operator, i int) term {
	return v.onInputs(op, func(in *rel.Input) rel.ColumnID { return in.Key[i] })
}

func (v *version) carried(op rel.Operator, i int) term {
	return v.onInputs(op, func(in *rel.Input) rel.ColumnID {
		if len(in.Fields) == 0 { // the second side of a Track sends none
			return 0
		}
		return in.Fields[i]
	})
}

// keysOf returns, for each side of an operator, all that decides which rows meet and in which order.
func (v *version) keysOf(op rel.Operator) []term {
	var sides [2][]term
	for _, in := range op.Base().Inputs {
		parts := v.exprs(in.KeyExprs)
		for _, id := range slices.Concat(in.Key, in.Order) {
			parts = append(parts, v.columns[id])
		}
		sides[in.Side] = append(sides[in.Side], combine(fmt.Sprint(len(in.Key)), parts...))
	}
	all := []term{oneOf(sides[0]), oneOf(sides[1])}
	if j, ok := op.(*rel.Join); ok && j.Condition != nil {
		all = append(all, v.expr(j.Condition))
	}
	return all
}

// resultsOf returns the terms of the columns that an operator stores or computes.
func (v *version) resultsOf(op rel.Operator) (all []term) {
	if view, ok := op.(*rel.View); ok {
		for _, c := range v.columnsOf(view) {
			all = append(all, c.term)
		}
		return all
	}
	for _, c := range op.Defines() {
		all = append(all, v.columns[c.ID])
	}
	return all
}

// onlyWaits reports whether an operator is a lookup whose stored rows have none of the table's columns.
func (v *version) onlyWaits(op rel.Operator) bool {
	_, isLookup := op.(*rel.StateLookup)
	return isLookup && !v.deriver.Retracted(op)
}

// storedBy returns the terms on which the stored rows of an operator depend.
func (v *version) storedBy(op rel.Operator) (all []term) {
	if !v.onlyWaits(op) {
		return v.resultsOf(op)
	}
	l := op.(*rel.StateLookup)
	for _, i := range l.Carried(0) {
		all = append(all, v.columns[l.Fields[i].ID])
	}
	return all
}

func (v *version) describeResults(op rel.Operator) {
	x := op.Base()
	if s, ok := op.(rel.Shuffler); ok {
		for i, f := range s.Shuffled().Fields {
			v.columns[f.ID] = combine(fmt.Sprint("side ", f.Side), v.carried(op, i))
		}
	}
	for i, c := range x.Results {
		v.columns[c.ID] = combine(fmt.Sprint("result ", i, settingsOf(op)))
	}
	switch op := op.(type) {
	case *rel.Aggregate:
		for i, c := range lastOf(x.Results, len(x.Key)+len(op.Values))[:len(x.Key)] {
			v.columns[c.ID] = v.keyOf(op, i)
		}
		for i, c := range lastOf(x.Results, len(op.Values)) {
			t := v.call(op, op.Values[i], i)
			t.cells = append(t.cells, c.ID)
			v.columns[c.ID] = t
		}
	case *rel.Over:
		for i, c := range x.Results {
			v.columns[c.ID] = v.call(op, op.Values[i], i)
		}
	case *rel.Track:
		for i, c := range x.Results {
			v.columns[c.ID] = combine(textOf(op.Tests[i].Unspelled()), v.arguments(op, i, v.expr))
		}
	case *rel.Latest:
		for i, c := range lastOf(x.Results, len(op.Values)) {
			v.columns[c.ID] = v.carried(op, i)
		}
	case *rel.Join:
		if v.ignores.joins && len(op.Inputs) == 2 && !v.shareSource(op.Inputs[0], op.Inputs[1]) {
			for _, in := range op.Inputs {
				for _, i := range op.Carried(in.Side) {
					v.columns[op.Fields[i].ID] = v.columns[in.Fields[i]]
				}
			}
		}
	case *rel.StateLookup:
		for _, i := range op.Carried(0) {
			if (!op.AsOf() || v.ignores.joins) && len(op.Inputs) == 1 { // an added lookup leaves the keys of later operators as they are
				v.columns[op.Fields[i].ID] = v.columns[op.Inputs[0].Fields[i]]
			}
		}
		for _, i := range op.Carried(1) {
			for _, c := range op.In.Defines() {
				if c.Name == op.Fields[i].OnSide {
					v.columns[op.Fields[i].ID] = combine("looked up", v.columns[c.ID])
				}
			}
		}
	default:
	}
}

// shareSource reports whether a source feeds both inputs.
func (v *version) shareSource(a, b *rel.Input) bool {
	others := v.deriver.Of(b.From).Sources
	return slices.ContainsFunc(v.deriver.Of(a.From).Sources, func(source string) bool { return slices.Contains(others, source) })
}

func lastOf(columns []rel.Column, n int) []rel.Column { return columns[len(columns)-n:] }

// arguments returns the term of element i of rel.Input.Args.
func (v *version) arguments(op rel.Operator, i int, describe func(*scalar.Expr) term) term {
	var paths []term
	for _, in := range op.Base().Inputs {
		var args []term
		if i < len(in.Args) {
			for _, e := range in.Args[i] {
				args = append(args, describe(e))
			}
		}
		paths = append(paths, combine("", args...))
	}
	return oneOf(paths)
}

// intervalOf describes how long an operator waits. An edit of that changes its results, but it can keep its rows.
func intervalOf(op rel.Operator) string {
	if j, ok := op.(*rel.Join); ok && j.Interval() {
		return textOf(j.Within, j.Between)
	}
	return textOf(rel.Closes(op))
}

// settingsOf describes the kind of an operator, and those of its settings that name no column and must not change.
func settingsOf(op rel.Operator) string {
	var own []any
	switch op := op.(type) {
	case *rel.Aggregate:
		own = []any{op.Total, op.Closes != nil}
		if op.Windows != nil { // their retention changes no result
			own = append(own, op.Windows.Shape.String())
		}
	case *rel.Join:
		own = []any{op.Outer, op.Window, op.Unbounded, op.Pairs, op.Semi, op.NullsDistinct, op.Limits}
		if !op.Interval() {
			own = append(own, op.Between)
		}
	case *rel.TopN:
		own = []any{op.Order.Descending, op.Rows, op.Offset, op.Ranking, op.Spaced, op.Closes != nil, op.Ends}
	case *rel.Over:
		own = []any{op.Order.Descending, op.Rows, op.Range, op.Closes != nil}
	case *rel.Track:
		own = []any{op.ByTimer, op.Required, op.KeepsCodes}
	case *rel.StateLookup:
		own = []any{op.Outer}
	case *rel.Latest:
		own = []any{op.History}
	case *rel.Dedup:
		own = []any{op.Last}
	case *rel.View, *rel.Events, *rel.JoinIndex, *rel.Sort, *rel.Limit, *rel.Repartition, *rel.LateRows:
	}
	return textOf(fmt.Sprintf("%T", op), own, rel.Retention(op))
}

// updatingSteps describes the steps between an operator and the producers of its updating rows.
func (v *version) updatingSteps(op rel.Operator) term {
	var all []term
	for _, in := range op.Base().Inputs {
		if !v.deriver.Of(in.From).Updating() {
			continue
		}
		parts := v.exprs(in.Exprs())
		for _, id := range slices.Concat(in.Key, in.Order, in.Fields) {
			parts = append(parts, v.columns[id])
		}
		for step, ok := in.From.(rel.RowStep); ok; step, ok = step.Own().From.(rel.RowStep) {
			if _, computes := step.(*rel.Project); !computes {
				parts = append(parts, v.exprs(step.Uses().Exprs)...)
			}
		}
		all = append(all, combine(fmt.Sprint("side ", in.Side), parts...))
	}
	return combine("", all...)
}
