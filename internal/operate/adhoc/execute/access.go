package execute

import (
	"slices"

	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/compile/algebra"
	"github.com/tridentd/tridentd/internal/compile/scalar"
	"github.com/tridentd/tridentd/internal/compile/sqlfunc"
)

// access says which rows of a path a scan reads: those with given values in the leading parts, and within bounds in the
// next one.
type access struct {
	*path
	inSlots bool
	equal   []equality // for the leading parts
	bounds  []bound

	sorted   int  // see rows.sorted
	reversed bool // the path is read backward
	// nullsApart makes the scan read the nulls of the part after the equal ones at the other end.
	nullsApart bool
}

// equality lists the values of one part.
type equality struct {
	term    *expr // the condition that it satisfies; nil if the values are those of a join's key
	key     int   // the index in want.keys, for a join
	choices []choice
	// convert, if set, turns those values that are not null into the part's. Its result is null if no row can match.
	convert func(value.Value, sqlfunc.Type) value.Value
}

// choice is a value, or a list of them.
type choice struct {
	value      *expr
	isList     bool
	nullsMatch bool
}

// bound is a comparison of a part with a value.
type bound struct {
	op    string
	value *expr
}

// maxSpans limits the combinations of several lists that are looked up one by one.
const maxSpans = 1000

// count returns the number of values, or maxSpans if only a run knows it.
func (e *equality) count() (n int) {
	for _, c := range e.choices {
		switch {
		case !c.isList:
			n++
		case c.value.Op != scalar.Constant:
			return maxSpans
		case !c.value.Value.IsNull():
			n += len(c.value.Value.List())
		}
	}
	return n
}

func (e *equality) isSingle() bool { return len(e.choices) == 1 && !e.choices[0].isList }

// seeks reports whether the access depends on the keys of a join.
func (a *access) seeks() bool {
	return slices.ContainsFunc(a.equal, func(e equality) bool { return e.term == nil })
}

// isPoint reports whether each combination of values selects at most one row, which a Get finds.
func (a *access) isPoint() bool { return a.unique && len(a.equal) == len(a.parts) }

// The work of finding the first row of a span.
const (
	localSeek = 32
	seekInAll = 8192 // in each shard
)

func (a *access) seekWork() int {
	if a.index == nil && !a.isPoint() {
		return seekInAll
	}
	return localSeek
}

// requestWork returns the work of asking the slots of a cluster, which all spans of one read share.
func (a *access) requestWork() int {
	const roundTrip = 2048
	if a.inSlots {
		return roundTrip
	}
	return 0
}

// merit orders the accesses of a table. The first difference decides.
func (a *access) merit(limited bool) []int {
	count := func(b bool) int {
		if b {
			return 1
		}
		return 0
	}
	helps := len(a.equal)+len(a.bounds)+a.sorted > 0
	return []int{
		count(a.isPoint()), len(a.equal), count(limited && a.sorted > 0), min(len(a.bounds), 2), a.sorted,
		count(helps && a.index != nil), // it is in one shard
	}
}

func (a *access) describe() string {
	parts := len(a.equal) + min(len(a.bounds), 1)
	if parts == 0 && a.sorted == 0 {
		return "all rows"
	}
	text := "by " + a.path.describe(parts)
	if a.seeks() {
		text = "looked up " + text
	}
	switch {
	case a.reversed:
		text += ", in reverse order"
	case a.sorted > 0:
		text += ", in order"
	}
	return text
}

// chooseAccess returns the best way to read a stored table.
func (p *Plan) chooseAccess(n *node, w want) (best *access) {
	for _, by := range p.query.Tables[n.Name].paths {
		a := p.accessBy(by, n, w)
		if best == nil || slices.Compare(a.merit(w.limited), best.merit(w.limited)) > 0 {
			best = a
		}
	}
	return best
}

func (p *Plan) accessBy(by *path, n *node, w want) *access {
	m := matcher{Plan: p, table: n, want: w, access: &access{path: by, inSlots: p.query.Tables[n.Name].inSlots}}
	m.matchConditions()
	m.matchOrder()
	return m.access
}

// matcher finds the access by one path.
type matcher struct {
	*Plan
	*access
	table *node
	want  want
}

// column returns the value of a part in the table's rows.
func (m *matcher) column(i int) sqlfunc.Value {
	p := &m.parts[i]
	at := slices.IndexFunc(m.table.Into, func(c algebra.Column) bool { return c.Name == p.Name })
	return sqlfunc.Column(m.table.Into[at].ID, p.Name, p.typ, true)
}

// stored returns the expression by whose values a part is stored.
func (m *matcher) stored(i int) *expr { return sqlfunc.CollatedKey(m.uncollated(i), m.parts[i].Order) }

// uncollated is stored without a collation. Equalities compare that.
func (m *matcher) uncollated(i int) *expr {
	if m.parts[i].form == indexed {
		return sqlfunc.Key(m.column(i))
	}
	return m.column(i).X
}

func (m *matcher) matchConditions() {
	spans := 1
	for i := range m.parts {
		e, ok := m.equalityOf(i)
		more := e.count()
		if e.term == nil && !m.seeks() {
			more = maxSpans
		}
		if !ok || spans > 1 && more > 1 && spans*more > maxSpans {
			m.bounds = m.boundsOf(i)
			return
		}
		m.equal = append(m.equal, e)
		spans = spans * max(more, 1)
	}
}

// equalityOf returns the values that a part must have. An enum and a char(n) are compared either as they are or by
// their keys, depending on the other operand.
func (m *matcher) equalityOf(i int) (equality, bool) {
	p := &m.parts[i]
	if p.form == unrounded {
		return equality{}, false
	}
	e, ok := m.equalityWith(i, m.uncollated(i))
	switch {
	case ok || p.typ.IsKey() || !p.typ.IsEqualityKey():
	case p.form == indexed:
		e, ok = m.equalityWith(i, m.column(i).X)
		e.convert = sqlfunc.KeyValue
	case p.typ.Is(sqlfunc.Char):
		e, ok = m.equalityWith(i, sqlfunc.Key(m.column(i)))
		e.convert = sqlfunc.CharWithKey
	}
	return e, ok
}

// equalityWith returns the values of an expression of a part. It prefers a single value to a join's key, and that to a
// list.
func (m *matcher) equalityWith(i int, stored *expr) (best equality, ok bool) {
	for _, term := range m.want.terms {
		e := equality{term: term, choices: m.choicesOf(i, stored, term)}
		if e.choices != nil && (!ok || e.count() < best.count()) {
			best, ok = e, true
		}
	}
	key := slices.IndexFunc(m.want.keys, func(c id) bool { return c != 0 && m.same(stored, m.resolve(c)) })
	if key >= 0 && !best.isSingle() {
		return equality{key: key}, true
	}
	return best, ok
}

// choicesOf returns the values of that expression for which a term is true, and nil if it is not such a condition.
func (m *matcher) choicesOf(i int, stored, term *expr) (all []choice) {
	for _, e := range sqlfunc.Disjuncts(term) {
		op, operand := m.comparison(stored, e)
		x, array, isAny := sqlfunc.AsAnyEquality(e)
		switch {
		case op == "=", op == "is not distinct from":
			all = append(all, choice{value: operand, nullsMatch: op != "="})
		case e.Op == scalar.IsNull && m.same(m.column(i).X, e.Args[0]):
			all = append(all, choice{value: algebra.Null(stored.Type.Type), nullsMatch: true})
		case e.Op == scalar.In && m.same(stored, e.Args[0]) && isFixed(e.Args[1]):
			all = append(all, choice{value: e.Args[1], isList: true})
		case isAny && m.same(stored, x) && isFixed(array):
			all = append(all, choice{value: array, isList: true})
		default:
			return nil
		}
	}
	return all
}

// comparison reads a term as "stored op operand", with a fixed operand. op is empty for any other term.
func (m *matcher) comparison(stored, term *expr) (op string, operand *expr) {
	op, l, r, ok := sqlfunc.AsComparison(term)
	if ok && isFixed(l) {
		l, r = r, l
		if opposite := sqlfunc.Mirrored(op); opposite != "" {
			op = opposite
		}
	}
	if !ok || !m.same(stored, l) || !isFixed(r) || r.Type.Type != stored.Type.Type {
		return "", nil
	}
	return op, r
}

func (m *matcher) boundsOf(i int) (all []bound) {
	if m.parts[i].form == asText {
		return nil
	}
	for _, term := range m.want.terms {
		switch op, operand := m.comparison(m.stored(i), term); {
		case op == "=":
			all = append(all, bound{">=", operand}, bound{"<=", operand})
		case sqlfunc.Mirrored(op) != "":
			all = append(all, bound{op, operand})
		case term.Op == scalar.If:
			all = append(all, m.rowBound(i, term)...)
		}
	}
	return all
}

// rowBound returns the bound, if any, that a comparison of rows sets to its first column. (a, b) > (x, y) has become
// if(a = x, b > y, a > x), so a is at least x.
func (m *matcher) rowBound(i int, term *expr) []bound {
	op, operand := m.comparison(m.stored(i), term.Args[2])
	tie, tied := m.comparison(m.uncollated(i), term.Args[0])
	if sqlfunc.Mirrored(op) == "" || tie != "=" || !sqlfunc.CollatedKey(tied, m.parts[i].Order).Equal(operand) {
		return nil
	}
	return []bound{{op[:1] + "=", operand}}
}

// orderItem is an item of ORDER BY.
type orderItem struct {
	value                  *expr
	descending, nullsFirst bool
	columns                int // of the algebra.Sort that it stands for
}

// nextItem returns the first item of an order. Null is the least value of an algebra.Sort, so an item that puts the
// nulls at the other end has a test for null in front.
func (m *matcher) nextItem(order []algebra.Sort) orderItem {
	first := sqlfunc.CollatedKey(m.resolve(order[0].Column), m.want.collation)
	if first.Op == scalar.IsNull && len(order) > 1 {
		second := m.resolve(order[1].Column)
		tested := second
		for len(tested.Args) == 1 { // the functions that make its key
			tested = tested.Args[0]
		}
		if m.same(first.Args[0], tested) {
			return orderItem{second, order[1].Descending, order[0].Descending, 2}
		}
	}
	return orderItem{first, order[0].Descending, !order[0].Descending, 1}
}

// matchOrder finds out by how much of the wanted order the path is sorted.
func (m *matcher) matchOrder() {
	isPinned := func(i int) bool { return i < len(m.equal) && m.equal[i].isSingle() }
	next, first := 0, true
	for m.forward && m.sorted < len(m.want.order) {
		item, pinned := m.nextItem(m.want.order[m.sorted:]), false
		for i := range m.equal {
			pinned = pinned || isPinned(i) && m.same(m.stored(i), item.value)
		}
		for isPinned(next) {
			next++
		}
		if !pinned {
			if next == len(m.parts) || !m.follows(next, item, first) {
				return
			}
			next, first = next+1, false
		}
		m.sorted += item.columns
	}
}

// follows reports whether a part can be read in the order of an item. The first such part decides the direction.
func (m *matcher) follows(i int, item orderItem, first bool) bool {
	p := &m.parts[i]
	reversed := item.descending != p.Descending
	if !p.isOrdered() || !m.same(m.stored(i), item.value) || reversed && !m.backward || !first && reversed != m.reversed {
		return false
	}
	nullsFirst := p.NullsFirst != reversed
	if nullsFirst != item.nullsFirst && m.mayBeNull(i) {
		if !first || i != len(m.equal) {
			return false
		}
		m.nullsApart = true
	}
	m.reversed = reversed
	return true
}

// mayBeNull reports whether a part can be null in a row that satisfies the terms.
func (m *matcher) mayBeNull(i int) bool {
	column := m.column(i).X.Column
	return !m.parts[i].notNull && !slices.ContainsFunc(m.want.terms, func(term *expr) bool {
		return sqlfunc.Rejects(term, func(c id) bool { return c == column })
	})
}

// valuesOf returns the values of a choice that can match.
func (c choice) valuesOf(v value.Value, one *[1]value.Value) []value.Value {
	switch {
	case v.IsNull() && (c.isList || !c.nullsMatch):
		return nil
	case c.isList:
		return slices.DeleteFunc(slices.Clone(v.List()), value.Value.IsNull)
	}
	one[0] = v
	return one[:]
}
