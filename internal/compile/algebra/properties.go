package algebra

import (
	"slices"

	"github.com/tridentd/tridentd/internal/compile/scalar"
	"github.com/tridentd/tridentd/internal/compile/sqlfunc"
)

// properties follow from a node and its inputs. A node computes them on first use, so it must not be shared between
// goroutines.
type properties struct {
	columns []Column
	index   map[ID]int // each column's position in columns; nil if there are at most maxScanned
	free    []ID
	working []string
	size    int
	facts   *facts // nil until they are needed
	// unfiltered is like facts, without what follows from filters and constants.
	unfiltered *facts
}

// maxScanned is the number of columns up to which searching them costs less than indexing them. Most nodes are replaced
// by the next rule after a few searches.
const maxScanned = 512

// find returns the index of a column, or -1.
func (p *properties) find(id ID) int {
	if p.index != nil {
		if i, ok := p.index[id]; ok {
			return i
		}
		return -1
	}
	i := len(p.columns) - 1
	for i >= 0 && p.columns[i].ID != id {
		i--
	}
	return i
}

func (n *Node) properties() *properties {
	if n.derived != nil {
		return n.derived
	}
	p := &properties{columns: slices.Clip(n.passed()), size: 1}
	if len(n.Into) > 0 {
		p.columns = slices.Concat(p.columns, n.Into)
	}
	if len(p.columns) > maxScanned {
		p.index = make(map[ID]int, len(p.columns))
		for i, c := range p.columns {
			p.index[c.ID] = i
		}
	}
	read := n.Uses()
	for _, in := range n.In {
		read = append(read, in.Free()...)
		p.working = append(p.working, in.WorkingTables()...)
		p.size += in.Size()
	}
	switch n.Op {
	case Working:
		p.working = []string{n.Name}
	case Recursive:
		p.working = slices.DeleteFunc(p.working, func(name string) bool { return name == n.Name })
	default:
	}
	p.free = Distinct(slices.DeleteFunc(slices.Clone(read), func(id ID) bool {
		return slices.ContainsFunc(n.In, func(in *Node) bool { return in.Has(id) })
	})...)
	n.derived = p
	return p
}

// passed lists the columns that the node passes through from its inputs.
func (n *Node) passed() []Column {
	switch {
	case len(n.In) == 0, n.Op == Union, n.Op == Recursive:
		return nil
	case n.Op == Aggregate:
		return each(n.Keys, n.In[0].Column)
	case n.Op != View && n.Op != Track && len(n.In) == 2 && n.Kind.Pairs():
		return slices.Concat(n.In[0].Output(), n.In[1].Output())
	}
	return n.In[0].Output()
}

// Output lists the columns of the node's rows.
func (n *Node) Output() []Column { return n.properties().columns }

// Has reports whether the node's rows have a column.
func (n *Node) Has(id ID) bool { return n.properties().find(id) >= 0 }

// HasAll reports whether the node's rows have all of the columns.
func (n *Node) HasAll(ids []ID) bool {
	return !slices.ContainsFunc(ids, func(id ID) bool { return !n.Has(id) })
}

// Computes reports whether an expression can be evaluated for the node's rows.
func (n *Node) Computes(e *scalar.Expr) bool { return n.HasAll(e.Columns()) }

// Column returns one of the node's columns.
func (n *Node) Column(id ID) Column {
	i := n.properties().find(id)
	if i < 0 {
		panic("algebra: a " + string(n.Op) + " lacks a column that is read")
	}
	return n.derived.columns[i]
}

// Ref returns an expression that reads one of the node's columns.
func (n *Node) Ref(id ID) *scalar.Expr { return n.Column(id).Ref() }

// Free lists the columns of enclosing queries that the tree reads.
func (n *Node) Free() []ID { return n.properties().free }

// WorkingTables names the enclosing Recursive nodes that the tree reads. Its rows change with each of their rounds.
func (n *Node) WorkingTables() []string { return n.properties().working }

// Reads reports whether the tree reads a column of outer, which makes it a correlated subquery.
func (n *Node) Reads(outer *Node) bool { return slices.ContainsFunc(n.Free(), outer.Has) }

// Size counts the nodes of the tree.
func (n *Node) Size() int { return n.properties().size }

// EventTime returns the column that holds the event time of the rows. It is 0 unless they are the records of streams
// that declare one.
func (n *Node) EventTime() ID { return n.eventTime(true) }

// eventTime implements EventTime. Rows keep their event time through at most one Lookup without Finds, and lookups is
// false once the search has passed one.
func (n *Node) eventTime(lookups bool) ID {
	switch {
	case n.Op == Table && len(n.Keys) == 0:
		return n.Time
	case n.IsStep() && !n.ReadsClock(), n.Op == View, n.Finds != "":
		return n.In[0].eventTime(lookups)
	case n.Op == Reference:
		return n.fromLayer(n.Layer.eventTime(lookups))
	case n.Op == Lookup && lookups:
		return n.In[0].eventTime(false)
	case n.Op == Union:
		times := each(n.In, func(in *Node) ID { return in.eventTime(lookups) })
		at := slices.Index(n.Columns[0], times[0])
		if at >= 0 && slices.EqualFunc(n.Columns, times, func(columns []ID, t ID) bool { return columns[at] == t }) {
			return n.Into[at].ID
		}
	}
	return 0
}

// AppendOnly reports whether no row of a planned tree is ever replaced or deleted.
func (n *Node) AppendOnly() bool {
	switch {
	case n.Op == Table:
		return len(n.Keys) == 0 && !n.Duplicates
	case n.Op == Shared:
		return n.Appends
	case n.Op == Reference:
		return n.Layer.appendOnly()
	case n.Op == View, n.Finds != "":
		return n.In[0].AppendOnly()
	case n.Op == Track, n.ShowsOpen, n.ReadsClock():
		return false
	case n.Op == Single, (n.Op == Rank || n.Op == Over) && n.Closes == nil, n.Op == Session,
		n.Op == Join && n.Between == nil && n.Kind != Inner && n.Kind != Semi,
		n.Op == Aggregate && n.Windows == Windows{} && (len(n.Calls) > 0 || len(n.Keys) == 0):
		return false
	}
	return !slices.ContainsFunc(n.In, func(in *Node) bool { return !in.AppendOnly() })
}

// facts say which columns determine others. Null counts as a value, and the columns of enclosing queries as constants.
type facts struct {
	keys         [][]ID // no two rows agree on all columns of a key
	dependencies []dependency
	unfiltered   bool // see properties
}

// dependency says that rows which agree on the columns from also agree on the columns to.
type dependency struct{ from, to []ID }

// maxKeys limits the number of keys that are derived for a join, which would otherwise multiply with each further join.
const maxKeys = 4

// Unique reports whether the columns are known to identify a row: no two rows can agree on all of them. Without
// columns, it reports whether there is at most one row.
func (n *Node) Unique(columns ...ID) bool { return n.facts().covers(columns) }

// Determines reports whether rows that agree on the columns from are known to agree on the columns to.
func (n *Node) Determines(from, to []ID) bool { return n.facts().determinedBy(from)(to) }

func (f *facts) covers(columns []ID) bool {
	if len(f.keys) == 0 {
		return false
	}
	return slices.ContainsFunc(f.keys, f.determinedBy(columns))
}

// KeepsKeys reports whether the column list some determines every key column that the list more determines. It ignores
// the facts that follow from filters and constants.
func (n *Node) KeepsKeys(some, more []ID) bool {
	f := n.factsOf(true)
	bySome, byMore := f.determinedBy(some), f.determinedBy(more)
	return !slices.ContainsFunc(slices.Concat(f.keys...), func(id ID) bool { return byMore([]ID{id}) && !bySome([]ID{id}) })
}

// determinedBy returns a function that reports whether the given columns determine others: rows that agree on the given
// columns then also agree on those.
func (f *facts) determinedBy(columns []ID) func(others []ID) bool {
	known := map[ID]bool{}
	add := func(ids []ID) {
		for _, id := range ids {
			known[id] = true
		}
	}
	all := func(ids []ID) bool { return !slices.ContainsFunc(ids, func(id ID) bool { return !known[id] }) }
	apply := func(d dependency) bool {
		applies := all(d.from)
		if applies {
			add(d.to)
		}
		return applies
	}
	add(columns)
	pending := slices.Clone(f.dependencies)
	for before := -1; before < len(known); {
		before = len(known)
		pending = slices.DeleteFunc(pending, apply)
		slices.Reverse(pending) // a chain of dependencies can lead up or down the tree
	}
	return all
}

func (n *Node) facts() *facts { return n.factsOf(false) }

func (n *Node) factsOf(unfiltered bool) *facts {
	p := n.properties()
	cached := &p.facts
	if unfiltered {
		cached = &p.unfiltered
	}
	if *cached == nil {
		f := n.deriveFacts(unfiltered)
		if n.Known != nil {
			f.keys = slices.Clip(n.Known.keys(unfiltered))
			f.add(n.Known.From, n.Known.To...)
		}
		if !n.IsStep() || n.Known != nil {
			for _, key := range f.keys {
				f.add(key, IDs(p.columns)...)
			}
		}
		*cached = f
	}
	return *cached
}

func (n *Node) deriveFacts(unfiltered bool) *facts {
	f := &facts{unfiltered: unfiltered}
	if len(n.In) > 0 && n.Op != Union && n.Op != Recursive {
		in := n.In[0].factsOf(unfiltered)
		f.keys, f.dependencies = slices.Clip(in.keys), slices.Clip(in.dependencies)
	}
	switch n.Op {
	case Table:
		if len(n.Keys) > 0 {
			f.keys = [][]ID{n.Keys}
		}
	case Single:
		f.keys = [][]ID{nil}
	case Shared:
		f.keys = slices.Clip(n.Columns)
	case Reference:
		f.refer(n)
	case Filter:
		if !unfiltered {
			f.addEqualities(n.Exprs, n.Has)
		}
	case Project:
		if n.Known != nil { // see WithConstants
			break
		}
		for i, e := range n.Exprs {
			f.addEquality(n.Into[i].Ref(), e, n.Has)
			if sqlfunc.IsSurrogate(e) { // it also determines its operand
				f.addEquality(n.Into[i].Ref(), e.Args[0], n.Has)
			}
		}
	case Unnest:
		f.keys = product(f.keys, [][]ID{{n.Into[len(n.Into)-1].ID}})
		if !n.Distinct && len(n.Into) == 1 {
			f.keys = nil
		}
	case Window:
		if !n.Windows.ShareEnds() {
			f.addEquality(n.Into[0].Ref(), n.Into[1].Ref(), n.Has)
		}
		if n.Windows.Slide != n.Windows.Size {
			f.keys = product(f.keys, [][]ID{{n.Into[0].ID}})
		}
	case Join:
		f.join(n)
	case Aggregate:
		f.keys = [][]ID{n.Keys}
		if bounds := n.Into[len(n.Calls):]; len(bounds) > 0 && n.Time == 0 {
			ofWindow := [][]ID{{bounds[0].ID}}
			if !n.Windows.ShareEnds() {
				ofWindow = append(ofWindow, []ID{bounds[1].ID})
			}
			f.keys = product(f.keys, ofWindow)
		}
	case Rank:
		if n.Ranking == RowNumber && n.Limit == 1 {
			f.keys = append(f.keys, n.Keys)
		} else if n.Ranking == RowNumber {
			f.keys = append(f.keys, slices.Concat(n.Keys, IDs(n.Into)))
		}
	case Union, Session, Over, Lookup, Track, View, Recursive, Working:
	}
	return f
}

// join turns the facts of a join's left side into those of the join.
func (f *facts) join(n *Node) {
	left, right := n.In[0], n.In[1]
	switch n.Kind {
	case Semi, Anti:
		return
	case Full:
		f.keys, f.dependencies = nil, nil
		return
	case Inner, Left:
	}
	pairs := *right.factsOf(f.unfiltered)
	pairs.dependencies = slices.Clip(pairs.dependencies)
	pairs.addEqualities(n.Exprs, n.Has)
	if n.Columns != nil {
		pairs.addEqualities(Matching(left, n.Columns[0], right, n.Columns[1]), n.Has)
	}
	if !pairs.covers(IDs(left.Output())) { // a left row can have several matches
		f.keys = product(f.keys, pairs.keys)
	}
	// What holds for the right side does not hold for the nulls of an outer join, or across the rows that a correlated
	// subquery is evaluated for.
	if n.Kind == Inner && !right.Reads(left) {
		f.dependencies = append(f.dependencies, pairs.dependencies...)
	}
}

func product(a, b [][]ID) (all [][]ID) {
	for _, x := range a {
		for _, y := range b {
			all = append(all, slices.Concat(x, y))
		}
	}
	return all[:min(len(all), maxKeys)]
}

func (f *facts) add(from []ID, to ...ID) {
	f.dependencies = append(f.dependencies, dependency{from, to})
}

func (f *facts) addEqualities(conditions []*scalar.Expr, own func(ID) bool) {
	for _, c := range conditions {
		if l, r, _, ok := AsEquality(c); ok {
			f.addEquality(l, r, own)
		}
	}
}

func (f *facts) addEquality(l, r *scalar.Expr, own func(ID) bool) {
	for _, x := range [][2]*scalar.Expr{{l, r}, {r, l}} {
		to, from := x[0], x[1]
		if f.unfiltered && len(from.Columns()) == 0 {
			continue
		}
		if to.Op == scalar.Column && own(to.Column) && from.Deterministic() {
			f.add(slices.DeleteFunc(from.Columns(), func(id ID) bool { return !own(id) }), to.Column)
		}
	}
}

// AsEquality returns the operands of = or of IS NOT DISTINCT FROM, for which nullsMatch is true.
func AsEquality(e *scalar.Expr) (l, r *scalar.Expr, nullsMatch, ok bool) {
	op, l, r, ok := sqlfunc.AsComparison(e)
	nullsMatch = op == "is not distinct from"
	return l, r, nullsMatch, ok && (nullsMatch || op == "=")
}
