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
	"github.com/tridentd/tridentd/internal/plan"
)

// The bits of ast.WindowDef.FrameOptions. The bit for the end of a frame is twice that for its start.
const (
	frameExplicit           = 0x1
	frameRows               = 0x4
	frameGroups             = 0x8
	frameUnboundedPreceding = 0x20
	frameUnboundedFollowing = 0x80
	framePreceding          = 0x800
	frameFollowing          = 0x2000
	frameExclusions         = 0x38000
)

// exclusion says which rows EXCLUDE takes out of a frame. Its values are bits of ast.WindowDef.FrameOptions.
type exclusion int32

const (
	excludeNothing exclusion = 0
	excludeRow     exclusion = 0x8000  // the current row
	excludeGroup   exclusion = 0x10000 // the current row and those that tie with it
	excludeTies    exclusion = 0x20000 // only those that tie with it
)

// frameMode says what the bounds of a frame count.
type frameMode uint8

const (
	byRange  frameMode = iota // the values that the rows are ordered by
	byRows                    // rows
	byGroups                  // groups of rows that tie
)

// side says where a bound is, seen from the current row.
type side int

const (
	before side = iota - 1
	current
	after
)

type frame struct {
	mode       frameMode
	start, end bound
	exclude    exclusion
}

type bound struct {
	side      side
	unbounded bool
	offset    sqlfunc.Value // a constant, unless the bound is unbounded or the current row
}

var (
	defaultFrame   = frame{start: bound{side: before, unbounded: true}}
	wholePartition = frame{start: defaultFrame.start, end: bound{side: after, unbounded: true}}
)

func (b bound) hasOffset() bool { return b.side != current && !b.unbounded }

func (f frame) equal(o frame) bool {
	equal := func(a, b bound) bool {
		return a.side == b.side && a.unbounded == b.unbounded && (!a.hasOffset() || same(a.offset, b.offset))
	}
	return f.mode == o.mode && f.exclude == o.exclude && equal(f.start, o.start) && equal(f.end, o.end)
}

// reversed returns the frame that has the same rows in the opposite order.
func (f frame) reversed() frame {
	f.start, f.end = f.end, f.start
	f.start.side, f.end.side = -f.start.side, -f.end.side
	return f
}

// frame binds the frame of a window with the given order.
func (w *windows) frame(def *ast.WindowDef, order []sortKey) frame {
	options, at := def.FrameOptions, int(def.Location)
	if options&frameExplicit == 0 {
		return defaultFrame
	}
	f := frame{exclude: exclusion(options & frameExclusions)}
	if options&frameRows != 0 {
		f.mode = byRows
	} else if options&frameGroups != 0 {
		f.mode = byGroups
	}
	f.start, f.end = w.bound(f.mode, options, def.StartOffset, order), w.bound(f.mode, options>>1, def.EndOffset, order)
	if f.mode == byGroups && len(order) == 0 {
		w.Errorf(pgerror.WindowingError, at, "", "GROUPS needs an ORDER BY")
	}
	return w.withoutZeroOffsets(f, at)
}

// withoutZeroOffsets replaces 0 PRECEDING and 0 FOLLOWING by CURRENT ROW, up to which the operator computes frames.
func (w *windows) withoutZeroOffsets(f frame, at int) frame {
	plain := f
	changed := false
	for _, b := range []*bound{&plain.start, &plain.end} {
		if b.hasOffset() && !b.offset.Bad() && b.offset.X.Equal(w.zero(b.offset.Type, at).X) {
			*b = bound{side: current}
			changed = true
		}
	}
	isEmpty := plain.start.side > plain.end.side // as from 1 FOLLOWING to 0 FOLLOWING
	if isEmpty || !changed {
		return f
	}
	w.Note(plan.ZeroOffset)
	return plain
}

func (w *windows) zero(t sqlfunc.Type, at int) sqlfunc.Value {
	return w.Cast(sqlfunc.Constant(sqlfunc.Text, value.StringOf("0")), t, sqlfunc.Explicit, at)
}

func (w *windows) bound(mode frameMode, options int32, offset *ast.Node, order []sortKey) bound {
	b := bound{unbounded: options&(frameUnboundedPreceding|frameUnboundedFollowing) != 0}
	if options&(frameUnboundedPreceding|framePreceding) != 0 {
		b.side = before
	} else if options&(frameUnboundedFollowing|frameFollowing) != 0 {
		b.side = after
	}
	switch {
	case !b.hasOffset():
	case mode != byRange:
		n, _ := w.constant(offset, w.Bind(offset, w.scope), "the offset of a frame", 0, math.MaxInt32,
			pgerror.InvalidPrecedingOrFollowingSize)
		b.offset = sqlfunc.Constant(sqlfunc.Int8, value.IntOf(n))
	case len(order) != 1:
		w.Errorf(pgerror.WindowingError, w.offset(offset), "",
			"RANGE with an offset needs exactly one expression in ORDER BY")
	case !order[0].Bad():
		b.offset = w.distance(offset, order[0].Value)
	}
	return b
}

// distance binds the offset of a RANGE over the given value.
func (w *windows) distance(n *ast.Node, of sqlfunc.Value) sqlfunc.Value {
	at, t := w.offset(n), of.Type
	switch {
	case t.Is(sqlfunc.Date), t.Is(sqlfunc.Timestamp), t.Is(sqlfunc.Timestamptz), t.Is(sqlfunc.Interval):
		t = sqlfunc.Interval
	case t.Is(sqlfunc.Int2), t.Is(sqlfunc.Int4), t.Is(sqlfunc.Int8):
		t = sqlfunc.Int8
	case t.Is(sqlfunc.Float4), t.Is(sqlfunc.Float8):
		t = sqlfunc.Float8
	case t.Is(sqlfunc.Numeric):
		t = sqlfunc.Numeric
	default:
		return w.Errorf(pgerror.FeatureNotSupported, at, "use ROWS",
			"RANGE with an offset needs an order by a number or a time, this is %s", t)
	}
	v := w.Bind(n, w.scope)
	if v.Inferred != nil && of.Type.IsInt() { // a parameter gets the type of the values
		v = w.Cast(v, of.Type, sqlfunc.Implicit, at)
	}
	v = w.Cast(v, t, sqlfunc.Implicit, at)
	zero := w.zero(t, at)
	if w.Parameters.Defers(v) {
		v = zero
	}
	valid := w.Operator(">=", v, zero, at)
	if !valid.Bad() && (valid.X.Op != scalar.Constant || valid.X.Value.IsNull() || !valid.X.Value.Bool()) {
		return w.Errorf(codeOfOffset(v.X), at, "",
			"the offset of a frame must be a constant that is not negative")
	}
	if t == sqlfunc.Int8 { // the edge of a frame may be beyond the range of the type
		return w.Cast(v, sqlfunc.Numeric, sqlfunc.Implicit, at)
	}
	return v
}

// partitions builds the nodes of an ordering.
type partitions struct {
	*ordering
	plain *algebra.Node // without the results of any window
	base  *algebra.Node // with those of the earlier orderings and with the ranks, but no frames
	node  *algebra.Node // with the results so far
	keys  []algebra.ID
	// sorted is the order that the query specifies. exact and ties extend it to the rows that tie, beginning with the
	// order of the input. All frames thus see those rows in the same order.
	sorted, exact []algebra.Sort
	ties          []algebra.ID
}

// build adds the ranks and the frames to the rows of n.
func (p *partitions) build(n *algebra.Node, later []algebra.ID) *algebra.Node {
	p.ties = p.tiesOf(n, p.keys, p.exact, later)
	peers := algebra.Distinct(slices.Concat(p.keys, algebra.Sorted(p.exact))...)
	unique, tied := n.Unique(slices.Concat(p.keys, algebra.Sorted(p.sorted))...), !n.Unique(peers...)
	passes := 0 // of the operator over the rows in their exact order
	for _, f := range p.frames {
		p.written = f.written
		f.frame = f.simplified(unique, len(p.order) > 0)
		switch {
		case f.exclude != excludeNothing:
			p.rank(algebra.RowNumber)
			if f.exclude != excludeRow || f.mode == byGroups {
				p.rank(algebra.Dense)
			}
		case f.mode == byGroups:
			p.rank(algebra.Dense)
		case f.mode != byRows:
		case f.start.side == current || f.end.side == current:
			passes++
		case f.lags() > 0 || f.reversed().lags() > 0:
			passes += 2
		default:
			p.rank(algebra.RowNumber)
		}
	}
	for _, r := range slices.Backward(p.ranks) {
		n = &algebra.Node{Op: algebra.Rank, In: []*algebra.Node{n}, Keys: p.keys, Order: p.sorted, Into: []algebra.Column{r.into}}
		n.Ranking = r.Ranking
		n.Written = r.written
		if r.Ranking == algebra.RowNumber {
			n.Order, n.Ties = p.exact, p.ties
			if tied {
				p.exact = []algebra.Sort{{Column: r.into.ID}}
				p.ties = nil
				tied = false
			}
		}
	}
	if tied && passes > 1 { // unlike a row's number, its place among its peers seldom changes
		place := p.ids.New("place", types.Int.Type)
		n = &algebra.Node{Op: algebra.Rank, In: []*algebra.Node{n}, Keys: peers, Ties: p.ties, Into: []algebra.Column{place}}
		n.Ranking = algebra.RowNumber
		n.Written = p.frames[0].written
		p.exact = append(slices.Clip(p.exact), algebra.Sort{Column: place.ID})
		p.ties = nil
	}
	p.node, p.base = n, n
	for _, f := range p.frames {
		p.add(f)
	}
	return p.node
}

// lags returns by how many rows a frame of ROWS ends before the current row. It is 0 for any other frame, and if the
// operator cannot look back that far.
func (f frame) lags() int64 {
	if f.mode != byRows || f.end.side != before || f.end.distance() < -maxLag || !f.start.unbounded && f.width() < 1 {
		return 0
	}
	return -f.end.distance()
}

// distance returns how many rows or groups a bound is after the current row. It is 0 if the bound is unbounded.
func (b bound) distance() int64 {
	if !b.hasOffset() {
		return 0
	}
	return int64(b.side) * b.offset.X.Value.Int()
}

// width returns how many rows or groups a frame with two bounds can have.
func (f frame) width() int64 { return f.end.distance() - f.start.distance() + 1 }

// simplified returns an equivalent frame that is cheaper to compute. unique says that no two rows tie.
func (f frame) simplified(unique, ordered bool) frame {
	offsets := f.start.hasOffset() || f.end.hasOffset()
	switch {
	case f.exclude != excludeNothing: // joinFrames needs a position for the bounds
		if f.mode == byRange && !offsets {
			f.mode = byGroups
		}
	case f.start.unbounded && f.end.unbounded, f.mode != byRows && !ordered:
		return wholePartition
	case unique && (f.mode == byGroups || !offsets):
		f.mode = byRows
	case f.mode == byGroups && !offsets:
		f.mode = byRange
	}
	return f
}

// add computes the calls over one frame. The operator takes the frames that end at or before the current row, and those
// that start at or after it in the opposite order. Others need joins.
func (p *partitions) add(f *framed) {
	over := &algebra.Node{Op: algebra.Over, In: []*algebra.Node{p.node}, Keys: p.keys, Calls: f.list, Into: f.into}
	over.Written = f.written
	reach := f.frame
	order := p.sorted
	exact := p.exact
	if reach.end.side != current && reach.lags() == 0 {
		reach = reach.reversed()
		order = opposite(order)
		exact = opposite(exact)
	}
	switch {
	case f.equal(wholePartition):
		over.Op = algebra.Aggregate
		p.joinBack(over, p.keys)
	case f.exclude != excludeNothing, reach.end.side != current && reach.lags() == 0:
		p.joinFrames(f)
	case reach.mode == byRows:
		over.Order, over.Ties = exact, p.ties
		if !reach.start.unbounded {
			over.Rows = reach.width()
		}
		p.node = p.lagged(over, reach.lags())
	case reach.mode == byRange && reach.start.unbounded:
		p.withPeers(over, order)
	default:
		// The operator's range reaches back from an ascending timestamp.
		last := order[len(order)-1]
		reachesBack := f.mode == byRange && f.start.hasOffset() && f.end.side == current && !last.Descending
		if reachesBack && p.base.Column(last.Column).Type == types.Time.Type && !p.countsLocalDays(f.start) {
			over.Range, _ = sqlfunc.Duration(f.start.offset)
		}
		if over.Range <= 0 {
			p.joinFrames(f)
			return
		}
		over.Order = []algebra.Sort{last}
		p.node = over
	}
}

// countsLocalDays reports whether a bound of a RANGE is a number of days whose length the time zone can change.
func (p *partitions) countsLocalDays(b bound) bool {
	return p.Locale.Zone != "" && p.order[0].Type.Is(sqlfunc.Timestamptz) && sqlfunc.HasCalendarPart(b.offset)
}

// lagged gives each row the results that an Over has for the row n before it.
func (p *partitions) lagged(over *algebra.Node, n int64) *algebra.Node {
	if n == 0 {
		return over
	}
	earlier, lags := over.Copy(), over.Copy()
	earlier.Into = nil
	lags.In = []*algebra.Node{earlier}
	lags.Calls = nil
	lags.Rows = 0
	for _, c := range over.Into {
		c = p.ids.New(c.Name, c.Type)
		earlier.Into = append(earlier.Into, c)
		lags.Calls = append(lags.Calls, algebra.Call{Fn: aggfunc.Lag.Name, Param: strconv.FormatInt(n, 10), Args: []*expr{c.Ref()}})
	}
	return lags
}

func opposite(order []algebra.Sort) (all []algebra.Sort) {
	for _, s := range order {
		all = append(all, algebra.Sort{Column: s.Column, Descending: !s.Descending})
	}
	return all
}

// onCopy returns a node over the rows of p.base as one over a new copy of them, which also has the given columns. It
// leaves out the other windows if it can, because each would double the tree.
func (p *partitions) onCopy(n *algebra.Node, columns ...algebra.ID) (*algebra.Node, algebra.Renaming) {
	rows := p.plain
	if slices.ContainsFunc(append(n.Uses(), columns...), func(id algebra.ID) bool { return p.base.Has(id) && !rows.Has(id) }) {
		rows = p.base
	}
	rows, renamed := p.clone(rows)
	return renamed.Node(n).On(rows), renamed
}

// joinBack computes an aggregate, and adds its results to the rows that have the same values in the columns.
func (p *partitions) joinBack(aggregate *algebra.Node, columns []algebra.ID) {
	n, renamed := p.onCopy(aggregate)
	p.node = algebra.NewJoin(algebra.Inner, p.node, n, algebra.Matching(p.node, columns, n, renamed.All(columns))...)
}

// withPeers computes a running aggregate in which the rows that tie all get the result of the last of them.
func (p *partitions) withPeers(over *algebra.Node, order []algebra.Sort) {
	own := calls{slices.Clone(over.Calls), slices.Clone(over.Into)}
	number := own.add(p.ids, algebra.Call{Fn: aggfunc.Count.Name}, types.Int)
	over.Order = order
	over.Calls = own.list
	over.Into = own.into
	running, renamed := p.onCopy(over)
	peers := algebra.Distinct(slices.Concat(p.keys, algebra.Sorted(order))...)
	last := &algebra.Node{
		Op: algebra.Rank, In: []*algebra.Node{running}, Keys: renamed.All(peers), Order: []algebra.Sort{{Column: number.Column, Descending: true}},
		Into: []algebra.Column{p.ids.New("place", types.Int.Type)}, Settings: algebra.Settings{Ranking: algebra.RowNumber, Limit: 1},
		Written: over.Written,
	}
	p.node = algebra.NewJoin(algebra.Inner, p.node, last, algebra.Matching(p.node, peers, last, last.Keys)...)
}

// maxSpread is the width of the widest frame for spreadRows.
const maxSpread = 1000

// spreadRows computes a frame that counts rows or groups. It repeats each row for the positions whose frames have it, and
// aggregates by position.
func (p *partitions) spreadRows(f *framed) {
	position := p.position(f.mode).X
	groups, renamed := p.onCopy(&algebra.Node{Op: algebra.Aggregate, Keys: p.keys, Calls: f.list, Into: f.into}, position.Column)
	groups.Written = f.written
	var distances []*expr
	for d := range f.width() {
		if distance := f.start.distance() + d; distance != 0 || f.exclude == excludeNothing {
			distances = append(distances, algebra.Int(distance))
		}
	}
	distance := p.ids.New("distance", types.Int.Type)
	rows, owner := p.ids.Compute(constants(groups.In[0], distances, distance), "position",
		new(scalar.Builder).Call(scalar.Source{}, scalar.Operator("-", 2), renamed.Expr(position), distance.Ref()))
	groups = groups.On(rows)
	groups.Keys = slices.Concat(groups.Keys, owner)
	p.node = algebra.NewJoin(algebra.Left, p.node, groups,
		algebra.Matching(p.node, append(slices.Clip(p.keys), position.Column), groups, groups.Keys)...)
}

// joinFrames computes any frame. Unless it is a narrow one, it becomes a correlated subquery over the rows of the partition.
func (p *partitions) joinFrames(f *framed) {
	if f.canSpread() {
		p.spreadRows(f)
		return
	}
	compared := p.excludedBy(f.exclude)
	total, renamed := p.onCopy(&algebra.Node{Op: algebra.Aggregate, Calls: f.list, Into: f.into, Settings: algebra.Settings{Total: true}},
		reads(append(compared, p.position(f.mode).Value)...)...)
	total.Written = f.written
	rows := total.In[0]
	inFrame := algebra.Matching(p.node, p.keys, rows, renamed.All(p.keys))
	if f.mode == byRange && !f.start.hasOffset() && !f.end.hasOffset() { // the rows that tie
		peers := algebra.Sorted(p.sorted)
		inFrame = append(inFrame, algebra.Matching(p.node, peers, rows, renamed.All(peers))...)
	} else {
		position := p.position(f.mode)
		other := mapped(position.Value, renamed.Expr)
		inFrame = append(inFrame, p.reaches(position, other, f.start, after), p.reaches(position, other, f.end, before))
	}
	if f.exclude != excludeNothing {
		inFrame = append(inFrame, notExcluded(compared, renamed))
	}
	p.node = algebra.NewJoin(algebra.Inner, p.node, total.On(algebra.Where(rows, inFrame...)))
}

// canSpread reports whether a frame is narrow, and excludes at most its own position.
func (f frame) canSpread() bool {
	if f.mode == byRange || f.start.unbounded || f.end.unbounded || f.width() > maxSpread {
		return false
	}
	excludesPosition := f.mode == byRows && f.exclude == excludeRow || f.mode == byGroups && f.exclude == excludeGroup
	return f.exclude == excludeNothing && f.width() > 0 || excludesPosition && f.width() > 1
}

// excludedBy returns the rank that the excluded rows share with the current one. For EXCLUDE TIES, the row number follows.
func (p *partitions) excludedBy(e exclusion) []sqlfunc.Value {
	switch e {
	case excludeRow:
		return []sqlfunc.Value{p.rank(algebra.RowNumber)}
	case excludeGroup:
		return []sqlfunc.Value{p.rank(algebra.Dense)}
	case excludeTies:
		return []sqlfunc.Value{p.rank(algebra.Dense), p.rank(algebra.RowNumber)}
	default:
		return nil
	}
}

// notExcluded returns the condition that another row stays in the current row's frame, given the result of excludedBy.
func notExcluded(ranks []sqlfunc.Value, other algebra.Renaming) *expr {
	stays := sqlfunc.Compare("<>", other.Expr(ranks[0].X), ranks[0].X)
	if len(ranks) > 1 {
		return sqlfunc.Or(stays, sqlfunc.Compare("=", other.Expr(ranks[1].X), ranks[1].X))
	}
	return stays
}

// position returns what the offsets of a frame are added to.
func (p *partitions) position(mode frameMode) sortKey {
	switch mode {
	case byRows:
		return sortKey{Value: p.rank(algebra.RowNumber), at: p.at}
	case byGroups:
		return sortKey{Value: p.rank(algebra.Dense), at: p.at}
	default:
		return p.order[0]
	}
}

// reaches returns the condition that another row is at a bound of the current row's frame, or on the given side of it.
func (p *partitions) reaches(row sortKey, other sqlfunc.Value, b bound, inside side) *expr {
	if b.unbounded {
		return sqlfunc.True()
	}
	edge, ascending := row.Value, !row.descending
	if b.hasOffset() {
		edge = p.Operator(map[bool]string{true: "+", false: "-"}[b.side == after == ascending], edge, b.offset, row.at)
	}
	within := p.Operator(map[bool]string{true: ">=", false: "<="}[inside == after == ascending], other, edge, row.at)
	if within.Bad() {
		return sqlfunc.True()
	}
	// Nulls tie with each other, at one end of the order.
	if row.nullsFirst == (inside == before) { // they are on the inner side of every other row
		return sqlfunc.Or(sqlfunc.IsNull(other.X), within.X)
	}
	return sqlfunc.Or(sqlfunc.IsNull(row.X), within.X)
}

// codeOfOffset returns the SQLSTATE for the offset of a frame that has been refused.
func codeOfOffset(x *expr) pgerror.Code {
	switch {
	case len(x.Columns()) > 0:
		return pgerror.InvalidColumnReference
	case x.Op != scalar.Constant:
		return pgerror.FeatureNotSupported
	case x.Value.IsNull():
		return pgerror.NullValueNotAllowed
	}
	return pgerror.InvalidPrecedingOrFollowingSize
}
