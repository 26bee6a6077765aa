package sqlquery

import (
	"math"
	"slices"
	"strconv"

	"github.com/sqlc-dev/oliphant/ast"

	"github.com/tridentd/tridentd/internal/base/aggfunc"
	"github.com/tridentd/tridentd/internal/base/pgerror"
	"github.com/tridentd/tridentd/internal/base/types"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/compile/algebra"
	"github.com/tridentd/tridentd/internal/compile/scalar"
	"github.com/tridentd/tridentd/internal/compile/sqlfunc"
	"github.com/tridentd/tridentd/internal/lang/sql/sqlexpr"
)

// windows collects the calls with OVER of one query. Each is made of ranks and of aggregates over frames.
type windows struct {
	*scope   // binds their arguments
	all      []*ordering
	sessions []session
}

// ordering is a PARTITION BY with an ORDER BY, and all that is computed over it.
type ordering struct {
	*binder
	partition []sqlfunc.Value
	order     []sortKey
	ranks     []rank
	frames    []*framed
	// written is the call that is being bound, and later that of the frame that is being built.
	written *algebra.Construct
}

type rank struct {
	algebra.Ranking
	into    algebra.Column
	written *algebra.Construct
}

// framed is the calls over one frame.
type framed struct {
	frame
	calls
	written *algebra.Construct // the first of the calls
}

// session is a call of session_start.
type session struct {
	partition []sqlfunc.Value
	node      *algebra.Node // without its input and keys
}

// windowFunctions has the least and the most arguments of each function that is no aggregate.
var windowFunctions = map[string][2]int{
	"row_number": {0, 0}, "rank": {0, 0}, "dense_rank": {0, 0}, "percent_rank": {0, 0}, "cume_dist": {0, 0}, "ntile": {1, 1},
	"lag": {1, 3}, "lead": {1, 3}, "first_value": {1, 1}, "last_value": {1, 1}, "nth_value": {2, 2},
	"session_start": {2, 2},
}

const windowFunctionNames = "row_number, rank, dense_rank, percent_rank, cume_dist, ntile, lag, lead, first_value, last_value, " +
	"nth_value, session_start"

func (w *windows) call(call *ast.FuncCall) sqlfunc.Value {
	name, at := sqlexpr.FuncName(call), int(call.Location)
	def := w.definition(call.Over, len(w.stmt.WindowClause))
	o := w.ordering(def)
	o.written = writtenWindowCall(call)
	f := w.frame(def, o.order)
	arity, known := windowFunctions[name]
	switch {
	case call.AggDistinct || len(call.AggOrder) > 0:
		return w.Errorf(pgerror.FeatureNotSupported, at, "aggregate in a subquery, and join it",
			"a window function takes no DISTINCT or ORDER BY in its arguments")
	case sqlfunc.IsAggregate(name):
		return w.aggregate(call, o, f)
	case !known:
		code := pgerror.UndefinedFunction
		if sqlfunc.Exists(name) {
			code = pgerror.WrongObjectType
		}
		return w.Errorf(code, at, "there are the aggregate functions, "+windowFunctionNames,
			"%s() is not supported as a window function", name)
	case len(call.Args) < arity[0] || len(call.Args) > arity[1] || call.AggFilter != nil || call.AggStar:
		code := pgerror.UndefinedFunction
		if call.AggFilter != nil {
			code = pgerror.FeatureNotSupported
		}
		return w.Errorf(code, at, "",
			"%s, and no FILTER", scalar.Arity(name, arity[0], arity[1], len(call.Args)))
	}
	w.CheckWindowOverloads(call, w.scope)
	switch name {
	case "lag", "lead":
		return w.neighbor(call, o, name == "lead")
	case "first_value", "last_value":
		fn := map[string]*aggfunc.Func{"first_value": aggfunc.MinBy, "last_value": aggfunc.MaxBy}[name]
		return mapped(w.value(call.Args[0]), func(x *expr) *expr {
			return o.over(f, algebra.Call{Fn: fn.Name, Args: []*expr{x, o.rank(algebra.RowNumber).X}}, x.Type)
		})
	case "nth_value":
		return w.nth(call, o, f)
	case "session_start":
		return w.session(call, def, o)
	case "percent_rank", "cume_dist", "ntile":
		return w.share(call, name, o)
	}
	return o.rank(algebra.Ranking(name))
}

// checkWindowNames reports the names that the WINDOW clause defines twice.
func (k *block) checkWindowNames() {
	defined := map[string]bool{}
	for _, n := range k.stmt.WindowClause {
		def := n.GetWindowDef()
		if defined[def.Name] {
			k.Errorf(pgerror.WindowingError, int(def.Location), "remove or rename this definition",
				"window %s is already defined", def.Name)
		}
		defined[def.Name] = true
	}
}

// definition resolves the names in an OVER clause. It may refer to the first visible windows of the WINDOW clause.
func (w *windows) definition(def *ast.WindowDef, visible int) *ast.WindowDef {
	name := def.Refname
	if visible == len(w.stmt.WindowClause) && def.Name != "" { // OVER name
		name = def.Name
	}
	if name == "" {
		return def
	}
	i := slices.IndexFunc(w.stmt.WindowClause[:visible], func(n *ast.Node) bool { return n.GetWindowDef().Name == name })
	if i < 0 {
		w.Errorf(pgerror.UndefinedObject, int(def.Location), "define it in the WINDOW clause",
			"there is no window %s", name)
		return def
	}
	base := w.definition(w.stmt.WindowClause[i].GetWindowDef(), i)
	if name != def.Refname {
		return base
	}
	if len(def.PartitionClause) > 0 || len(def.OrderClause) > 0 && len(base.OrderClause) > 0 || base.FrameOptions&frameExplicit != 0 {
		w.Errorf(pgerror.WindowingError, int(def.Location), "",
			"a window can only add an ORDER BY or a frame to %s, which must have no frame", name)
	}
	return &ast.WindowDef{
		PartitionClause: base.PartitionClause, OrderClause: slices.Concat(base.OrderClause, def.OrderClause),
		FrameOptions: def.FrameOptions, StartOffset: def.StartOffset, EndOffset: def.EndOffset, Location: def.Location,
	}
}

func (w *windows) ordering(def *ast.WindowDef) *ordering {
	o := &ordering{binder: w.binder, order: w.sortKeys(def.OrderClause, w.value)}
	for _, n := range def.PartitionClause {
		o.partition = append(o.partition, w.Ordered(w.value(n), w.offset(n)))
	}
	for _, known := range w.all {
		if slices.EqualFunc(known.partition, o.partition, same) && slices.EqualFunc(known.order, o.order, func(a, b sortKey) bool {
			return same(a.Value, b.Value) && a.descending == b.descending && a.nullsFirst == b.nullsFirst
		}) {
			return known
		}
	}
	w.all = append(w.all, o)
	return o
}

func (o *ordering) rank(r algebra.Ranking) sqlfunc.Value {
	i := slices.IndexFunc(o.ranks, func(known rank) bool { return known.Ranking == r })
	if i < 0 {
		i = len(o.ranks)
		o.ranks = append(o.ranks, rank{r, o.ids.New(string(r), types.Int.Type), o.written})
	}
	return sqlfunc.Column(o.ranks[i].into.ID, string(r), sqlfunc.Int8, false)
}

// over returns the result of a call over a frame.
func (o *ordering) over(f frame, call algebra.Call, t types.Type) *expr {
	i := slices.IndexFunc(o.frames, func(known *framed) bool { return known.equal(f) })
	if i < 0 {
		i = len(o.frames)
		o.frames = append(o.frames, &framed{frame: f, written: o.written})
	}
	call.At = o.callAt
	return o.frames[i].add(o.ids, call, t)
}

func (w *windows) aggregate(call *ast.FuncCall, o *ordering, f frame) sqlfunc.Value {
	var order []sqlfunc.SortKey
	if sqlexpr.ListsRows(call) { // it must agree with the frames and the other functions about the rows that tie
		order = []sqlfunc.SortKey{{Value: o.rank(algebra.RowNumber)}}
	}
	a := w.Binder.Aggregate(call, w.scope, order...)
	if a == nil {
		return sqlfunc.Value{}
	}
	return finish(a, func(c algebra.Call, t types.Type) *expr {
		if w.groups != nil {
			w.groups.check(algebra.ColumnsOf(c.Args...))
		}
		return o.over(f, c, t)
	})
}

// maxLag is the most rows that the operator looks back.
const maxLag = 1000

// integer binds the number that a window function takes. If that is null, so is the function's result.
func (w *windows) integer(n *ast.Node) (v sqlfunc.Value, null bool) {
	v = w.Bind(n, w.scope)
	if v.Type == sqlfunc.Unknown {
		v = w.Cast(v, sqlfunc.Int4, sqlfunc.Implicit, w.offset(n))
	}
	return v, !v.Bad() && v.Type.IsInt() && v.X.Op == scalar.Constant && v.X.Value.IsNull()
}

// constant returns the value v of n, an integer that must be the same for all rows. tooLow is the code for one below
// least.
func (w *windows) constant(
	n *ast.Node, v sqlfunc.Value, what string, least, most int64, tooLow pgerror.Code,
) (_ int64, ok bool) {
	v = w.Cast(v, sqlfunc.Int8, sqlfunc.Implicit, w.offset(n))
	switch {
	case v.Bad():
		return 0, false
	case w.Parameters.Defers(v):
		return 1, true
	}
	if c := v.X; c.Op == scalar.Constant && !c.Value.IsNull() && c.Value.Int() >= least && c.Value.Int() <= most {
		return c.Value.Int(), true
	}
	code := pgerror.FeatureNotSupported
	switch ofFrame := tooLow == pgerror.InvalidPrecedingOrFollowingSize; {
	case v.X.Op == scalar.Constant && !v.X.Value.IsNull():
		if v.X.Value.Int() < least {
			code = tooLow
		}
	case ofFrame:
		code = codeOfOffset(v.X)
	}
	w.Errorf(code, w.offset(n), "", "%s must be a constant from %d to %d", what, least, most)
	return 0, false
}

// neighbor binds lag or lead, which is lag in the opposite order.
func (w *windows) neighbor(call *ast.FuncCall, o *ordering, lead bool) sqlfunc.Value {
	values := []sqlfunc.Value{w.value(call.Args[0])}
	n := int64(1)
	ok := true
	null := false
	if len(call.Args) > 1 {
		var offset sqlfunc.Value
		offset, null = w.integer(call.Args[1])
		if !null {
			n, ok = w.constant(call.Args[1], offset, "the offset", -maxLag, maxLag, pgerror.FeatureNotSupported)
		}
	}
	if len(call.Args) > 2 {
		values = w.Unify(sqlexpr.FuncName(call), w.offset(call.Args[2]), values[0], w.checked(w.Bind(call.Args[2], w.scope)))
	}
	switch {
	case !ok || slices.ContainsFunc(values, sqlfunc.Value.Bad):
		return sqlfunc.Value{}
	case null:
		return sqlfunc.Null(values[0].Type)
	case n == 0:
		return values[0]
	}
	f := frame{mode: byRows, start: bound{side: before, unbounded: true}}
	if lead != (n < 0) {
		f = f.reversed()
	}
	lag := func(x *expr) *expr {
		return o.over(f, algebra.Call{Fn: aggfunc.Lag.Name, Param: strconv.FormatInt(max(n, -n), 10), Args: []*expr{x}}, x.Type)
	}
	if len(values) == 1 {
		return mapped(values[0], lag)
	}
	return sqlexpr.IfValue(sqlfunc.NotNull(lag(sqlfunc.True())), mapped(values[0], lag), values[1])
}

// nth binds nth_value, which lists the rows of the frame. If that starts with the partition, it lists only the row of
// that number.
func (w *windows) nth(call *ast.FuncCall, o *ordering, f frame) sqlfunc.Value {
	v := w.value(call.Args[0])
	row, null := w.integer(call.Args[1])
	if null && !v.Bad() {
		return sqlfunc.Null(v.Type)
	}
	n, ok := w.constant(call.Args[1], row, "the number of the row", 1, math.MaxInt32, pgerror.InvalidArgumentForNthValue)
	if v.Bad() || !ok {
		return sqlfunc.Value{}
	}
	number, filter := o.rank(algebra.RowNumber), sqlfunc.True()
	if f.start.unbounded && f.exclude == excludeNothing {
		filter, n = sqlfunc.Compare("=", number.X, algebra.Int(n)), 1
	}
	return finish(sqlfunc.Nth(v, n, number, filter), func(c algebra.Call, t types.Type) *expr { return o.over(f, c, t) })
}

// share binds the functions that relate a row's rank to the size of its partition.
func (w *windows) share(call *ast.FuncCall, name string, o *ordering) sqlfunc.Value {
	at := int(call.Location)
	count := func(f frame) sqlfunc.Value {
		return sqlfunc.Value{X: o.over(f, algebra.Call{Fn: aggfunc.Count.Name}, types.Int), Type: sqlfunc.Int8}
	}
	number := func(n int64) sqlfunc.Value { return sqlfunc.Constant(sqlfunc.Int8, value.IntOf(n)) }
	op := func(l sqlfunc.Value, op string, r sqlfunc.Value) sqlfunc.Value { return w.Operator(op, l, r, at) }
	ratio := func(a, b sqlfunc.Value) sqlfunc.Value {
		return op(w.Cast(a, sqlfunc.Float8, sqlfunc.Implicit, at), "/", w.Cast(b, sqlfunc.Float8, sqlfunc.Implicit, at))
	}
	one, total := number(1), count(wholePartition)
	switch name {
	case "cume_dist":
		return ratio(count(defaultFrame), total)
	case "percent_rank":
		return ratio(op(o.rank(algebra.WithGaps), "-", one), sqlexpr.IfValue(op(total, ">", one).X, op(total, "-", one), one))
	}
	buckets, null := w.integer(call.Args[0])
	if null {
		return sqlfunc.Null(sqlfunc.Int4)
	}
	n, ok := w.constant(call.Args[0], buckets, "the number of buckets", 1, 1<<31-1, pgerror.InvalidArgumentForNtile)
	if !ok {
		return sqlfunc.Value{}
	}
	// The first buckets have one row more than the others.
	row := op(o.rank(algebra.RowNumber), "-", one)
	size := op(total, "/", number(n))
	larger := op(total, "%", number(n))
	bucket := sqlexpr.IfValue(op(row, "<", op(larger, "*", op(size, "+", one))).X,
		op(row, "/", op(size, "+", one)), op(op(row, "-", larger), "/", size))
	return w.Cast(op(bucket, "+", one), sqlfunc.Int4, sqlfunc.Explicit, at)
}

func (w *windows) session(call *ast.FuncCall, def *ast.WindowDef, o *ordering) sqlfunc.Value {
	t, gap := w.instant(call.Args[0], "session_start"), w.length(call.Args[1], "session_start")
	switch {
	case len(def.OrderClause) > 0 || def.FrameOptions&frameExplicit != 0:
		return w.Errorf(pgerror.WindowingError, int(def.Location), "remove it",
			"session_start() orders the rows by its first argument, so it takes only PARTITION BY")
	case t.Bad() || gap == 0:
		return sqlfunc.Value{}
	}
	i := slices.IndexFunc(w.sessions, func(s session) bool {
		return slices.EqualFunc(s.partition, o.partition, same) && s.node.Windows.Gap == gap && sqlfunc.Same(s.node.Exprs[0], t.X)
	})
	if i < 0 {
		n := &algebra.Node{Op: algebra.Session, Exprs: []*expr{t.X}, Into: []algebra.Column{w.ids.New("session_start", types.Time.Type)}}
		n.Windows.Gap = gap
		n.Written = o.written
		i = len(w.sessions)
		w.sessions = append(w.sessions, session{o.partition, n})
	}
	return sqlfunc.Column(w.sessions[i].node.Into[0].ID, "session_start", t.Type, t.X.Type.Nullable)
}

// build adds the results of all calls to the rows of n. later lists the columns that the rest of the query reads.
func (w *windows) build(n *algebra.Node, later []algebra.ID) *algebra.Node {
	for _, o := range w.all {
		later = slices.Concat(later, reads(o.partition...), reads(valuesOf(o.order)...))
		for _, f := range o.frames {
			for _, c := range f.list {
				later = append(later, algebra.ColumnsOf(c.Args...)...)
			}
		}
	}
	for _, s := range w.sessions {
		in, keys := w.keys(n, s.partition)
		n = s.node.On(in)
		n.Keys = keys
	}
	var all []*partitions
	for _, o := range w.all {
		if len(o.ranks)+len(o.frames) > 0 {
			p := &partitions{ordering: o}
			n, p.keys = o.keys(n, o.partition)
			n, p.sorted = o.sorted(n, o.order)
			var further []algebra.Sort
			n, further = o.sorted(n, w.inputOrder())
			p.exact = slices.Concat(p.sorted, further)
			all = append(all, p)
		}
	}
	plain := n
	for _, p := range all {
		p.plain = plain
		n = p.build(n, later)
	}
	return n
}
