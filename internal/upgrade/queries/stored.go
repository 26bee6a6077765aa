package queries

import (
	"fmt"
	"iter"
	"maps"
	"reflect"
	"slices"
	"sync"

	"github.com/tridentd/tridentd/internal/compile/algebra"
	"github.com/tridentd/tridentd/internal/compile/scalar"
	"github.com/tridentd/tridentd/internal/plan"
)

// storedQueries pairs the stored plans of a store with those that the same statements get today.
type storedQueries struct {
	plan.StoredQueries
	// today is compiled from the stored statements if hasStoredText is set. Otherwise it is the user's pipeline, which
	// may have been edited.
	today         *plan.Plan
	hasStoredText bool
	all           []*storedQuery
}

// storedQuery is a view or a sink that both the store and storedQueries.today have.
type storedQuery struct {
	of      *storedQueries
	stored  *plan.QueryPlan // an element of the stored definition
	history plan.QueryHistory
	// was and is return the stored plan and the new one.
	was, is   func() queryPlan
	ofStream  bool
	isFound   bool // a step has reported it
	lacksRows bool // its plan may have skipped rows that the query accepts
}

// compare pairs the queries of a store with those of the user's pipeline p.
func compare(p *plan.Plan, store plan.StoredQueries) *storedQueries {
	qs := &storedQueries{StoredQueries: store, today: p}
	was := store.Definition
	if len(was.Queries) == 0 {
		return qs
	}
	acceptOldCaseSetting(was, p)
	if stored := compileStoredText(was, p); stored != nil {
		qs.today = stored
		qs.hasStoredText = true
	}
	is := qs.today.Definition
	ofStreams := was.StreamQueries()
	was.Queries = slices.Clone(was.Queries) // the steps modify its elements
	for _, h := range qs.today.QueryHistory {
		stored, fresh := was.Query(h.Name), is.Query(h.Name)
		if stored == nil || fresh == nil {
			continue
		}
		qs.all = append(qs.all, &storedQuery{
			of: qs, stored: stored, history: h.For(*stored), ofStream: ofStreams[h.Name],
			was: sync.OnceValue(func() queryPlan { return decodePlan(stored.Plan, was.Layers) }),
			is:  sync.OnceValue(func() queryPlan { return decodePlan(fresh.Plan, is.Layers) }),
		})
	}
	return qs
}

// compileStoredText returns today's plan of the statements that the store has last run. It returns nil if the store lacks
// them, if they are refused today, or if another input of their compilation has changed.
func compileStoredText(was *plan.Definition, p *plan.Plan) *plan.Plan {
	if was.Script == nil || p.Versions.Compile == nil {
		return nil
	}
	wantsUnicode := p.Definition.UnicodeCase
	if !slices.Equal(was.Script, p.Script()) {
		var err error
		if p, err = p.Versions.Compile(was.Script); err != nil {
			return nil
		}
	}
	is := p.Definition
	// The step ascii-case covers the other default of earlier releases.
	sameCase := is.UnicodeCase == was.UnicodeCase || is.UnicodeCase && wantsUnicode
	sameLocale := was.TimeZone == is.TimeZone && sameCase && was.Collation == is.Collation
	sameTypes := len(was.Adopted)+len(is.Adopted) == 0 || reflect.DeepEqual(was.Adopted, is.Adopted)
	if !sameLocale || !sameTypes || !reflect.DeepEqual(was.Import, is.Import) {
		return nil
	}
	return p
}

// where lists the queries for which f is true, and which no step has reported.
func (qs *storedQueries) where(f func(*storedQuery) bool) []*storedQuery {
	return slices.DeleteFunc(slices.Clone(qs.all), func(q *storedQuery) bool { return q.isFound || !f(q) })
}

// matches reports whether the store knows the query by today's digest.
func (q *storedQuery) matches() bool { return q.stored.Digest() == q.history.Query }

// recognize records in the stored definition that the stored plan computes today's query.
func (q *storedQuery) recognize() { q.stored.Current = q.history.Query }

// isUnedited reports whether both plans are known to come from the same statements. The stored text has no options, so
// what those decide is compared in the plans. So are the versions of Go functions.
func (q *storedQuery) isUnedited() bool {
	if !q.of.hasStoredText || q.was() == nil || q.is() == nil {
		return false
	}
	return maps.Equal(q.was().options(), q.is().options())
}

// queryPlan has the tree of a plan, followed by those of the layers below it.
type queryPlan []*algebra.Node

// decodePlan returns nil if the plan cannot be decoded. The compiler reports that if the plan is needed.
func decodePlan(encoded []byte, layers []plan.QueryPlan) queryPlan {
	root, err := algebra.Inspect(encoded)
	if err != nil {
		return nil
	}
	trees := queryPlan{root}
	decoded := map[string]*algebra.Layer{}
	for next := 0; next < len(trees); next++ {
		for _, ref := range trees[next].References() {
			digest := ref.Layer.Digest
			if decoded[digest] == nil {
				i := slices.IndexFunc(layers, func(l plan.QueryPlan) bool { return l.Query == digest })
				if i < 0 {
					return nil
				}
				tree, err := algebra.Inspect(layers[i].Plan)
				if err != nil {
					return nil
				}
				decoded[digest] = &algebra.Layer{Root: tree, Columns: tree.Columns[0], Digest: digest}
				trees = append(trees, tree)
			}
			ref.Layer = decoded[digest]
		}
	}
	return trees
}

// has reports whether f is true for a node.
func (p queryPlan) has(f func(*algebra.Node) bool) bool {
	return slices.ContainsFunc(p, func(tree *algebra.Node) bool { return tree.Contains(f) })
}

// count returns the number of nodes of expressions for which f is true.
func (p queryPlan) count(f func(*scalar.Expr) bool) (count int) {
	p.has(func(n *algebra.Node) bool {
		for x := range expressionNodes(n) {
			if f(x) {
				count++
			}
		}
		return false
	})
	return count
}

// options describes the parts of a plan that do not follow from the text of the statements.
func (p queryPlan) options() map[string]bool {
	all := map[string]bool{}
	p.has(func(n *algebra.Node) bool {
		switch {
		case n.Op == algebra.Table && n.Time != 0:
			all[fmt.Sprintf("table %q by %q", n.Name, n.Column(n.Time).Name)] = true
		case n.Op == algebra.Table:
			all[fmt.Sprintf("table %q, append-only: %t", n.Name, n.AppendOnly())] = true
		case n.Final, n.Updates:
			all[fmt.Sprintf("view %q, final: %t", n.Name, n.Final)] = true
		}
		for x := range expressionNodes(n) {
			if x.Op == scalar.Apply && x.CallsGo() {
				text, _ := x.Func.MarshalJSON() // it has the name and the version, and cannot fail
				all[string(text)] = true
			}
		}
		return false
	})
	return all
}

// expressionNodes yields all nodes of the expressions of n itself.
func expressionNodes(n *algebra.Node) iter.Seq[*scalar.Expr] {
	return func(yield func(*scalar.Expr) bool) {
		for _, e := range n.Expressions() {
			for x := range e.Nodes() {
				if !yield(x) {
					return
				}
			}
		}
	}
}
