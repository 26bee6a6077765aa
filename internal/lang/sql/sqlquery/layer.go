package sqlquery

import (
	"slices"

	"github.com/tridentd/tridentd/internal/compile/algebra"
	"github.com/tridentd/tridentd/internal/compile/planner"
)

// maxCopiedView is the number of nodes up to which each reader binds and plans a view again. Its plan then shows the view,
// and can share operators with it that the view alone would not have.
const maxCopiedView = 32

// maxRepeats is the number of copies of plain views beyond which a plain view that combines them becomes a layer. A view
// that reads the previous one twice would otherwise double the work at each level.
const maxRepeats = 32

// newLayer returns the layer by which other queries refer to a view, or nil if they must copy the view instead. ids
// holds the columns that the binding of the view has allocated.
func newLayer(root *algebra.Node, ids *algebra.Columns, result relation, plain bool) *algebra.Layer {
	if root.Size() <= maxCopiedView && len(root.References()) == 0 {
		return nil
	}
	columns := slices.Clone(root.Columns[0])
	result.mapped(func(e *expr) *expr {
		columns = append(columns, e.Columns()...)
		return e
	})
	if !root.HasAll(columns) {
		return nil
	}
	return &algebra.Layer{Root: root, Columns: algebra.Distinct(columns...), Plain: plain, IDs: ids}
}

// referring says which large views a binder refers to by their layers, instead of copying them.
type referring int

const (
	toNone referring = iota
	// toMaintained is for a query that is planned. It copies most plain views, so that its conditions move into them.
	toMaintained
	// toUnsorted is for BindWithSortKeys, which changes how the views below compute the keys.
	toUnsorted
	// toAll is for checking a plain view, whose tree is never planned.
	toAll
)

// referringOf returns the kind of referring with which the query of r is bound.
func referringOf(r *Relation) referring {
	switch {
	case r.Plain:
		return toAll
	case r.storesSortKeys:
		return toUnsorted
	}
	return toMaintained
}

// refer returns a reference to a view. ok is false if the view must be bound again.
func (b *binder) refer(v *Relation) (_ relation, ok bool) {
	q := b.referable(v)
	if q == nil {
		return relation{}, false
	}
	b.Include(q.Constructs, q.OrdersText)
	b.Assume(q.Assumptions...)
	b.below = append(b.below, q.Views...)
	node, renamed := b.ids.Refer(q.layer())
	r := q.whole.mapped(renamed.Expr)
	r.node = node
	return r, true
}

// referable returns the binding of a view to whose layer the binder can refer, or nil.
func (b *binder) referable(v *Relation) *Query {
	q := v.bound
	if q == nil || b.referring == toNone {
		return nil
	}
	if v.Plain && b.referring != toAll {
		if !q.multiplies() || b.referring == toUnsorted {
			return nil
		}
		q = q.forPlanning()
	}
	if q == nil || q.layer() == nil {
		return nil
	}
	hidesKeys := len(q.whole.order) > 0 && len(q.layer().Columns) > len(q.Columns)
	if b.referring == toUnsorted && hidesKeys || b.referring != toAll && !planner.CanRefer(q.layer()) {
		return nil
	}
	return q
}

// plainUses counts how often the text of a query names plain views.
type plainUses struct {
	direct int
	nested int // by those views and the plain views below them, as if each use were a copy
}

// countUse notes that a query names a view.
func (b *binder) countUse(v *Relation) {
	if b.depth > 0 || !v.Plain || v.bound == nil {
		return
	}
	const saturated = 1 << 28
	b.uses.direct++
	b.uses.nested = min(b.uses.nested+v.bound.uses.direct+v.bound.uses.nested, saturated)
}

// multiplies reports whether a plain view repeats views that repeat others: see maxRepeats.
func (q *Query) multiplies() bool {
	return q.uses.direct > 1 && q.uses.nested > maxRepeats+2*(len(q.Views)+q.uses.direct)
}

// ForgetReaders keeps later queries from referring to what has been bound over a view that is replaced.
func ForgetReaders(catalog []*Relation, view string) {
	for _, r := range catalog {
		if r.bound != nil && slices.Contains(r.bound.Views, view) {
			r.bound = nil
		}
	}
}

func (q *Query) hasLayers() bool { return len(q.Root.References()) > 0 }
