package execute

import (
	"context"
	"math"
	"slices"

	"github.com/tridentd/tridentd/internal/compile/algebra"
	"github.com/tridentd/tridentd/internal/compile/scalar"
	"github.com/tridentd/tridentd/internal/compile/sqlfunc"
	"github.com/tridentd/tridentd/pebblestate"
)

// Estimate is what a query is expected to return, and to cost in the units of PostgreSQL's planner. It follows from the
// sizes of the tables and from how they are read. No plan here depends on it.
type Estimate struct {
	Rows, Cost float64
	Columns    int

	unfiltered float64 // Rows without any condition
}

// There are no statistics of values, so these are PostgreSQL's defaults for that case.
const (
	rowCost        = 0.01
	comparisonCost = 0.005
	distinctValues = 200
	otherShare     = 1.0 / 3 // of the rows that satisfy a condition other than an equality
	unknownRows    = 1000
)

// bytesOnDisk is assumed for each row of a state that is too large to sample.
const bytesOnDisk = 32

// Estimate samples the sizes of the tables, and does not run the query.
func (p *Plan) Estimate(ctx context.Context, snap *pebblestate.Snapshot) (Estimate, error) {
	e := estimator{Plan: p, sizes: map[string]float64{}}
	for name, t := range p.query.Tables { // order: a map is made
		if t.stored == nil || t.stored.Stream != nil {
			continue
		}
		size, err := snap.Size(ctx, t.stored.Schema.Name)
		if err != nil {
			return Estimate{}, err
		}
		if size.Keys < 0 {
			size.Keys = size.Bytes / bytesOnDisk
		}
		e.sizes[name] = float64(max(size.Keys, 1))
	}
	p.building.Lock()
	defer p.building.Unlock()
	return e.result(), nil
}

type estimator struct {
	*Plan
	sizes map[string]float64 // the rows of each stored table
}

func (e estimator) result() Estimate {
	q := &e.query
	x := e.of(q.Root, e.wanted())
	for _, shared := range q.Root.In[1:] {
		x.Cost += e.of(shared, want{}).Cost
	}
	if len(q.Order) > 0 {
		comparisons := 1.0 // for each row, to merge the shards
		if a := e.accessOf(q.Root, e.wanted()); a == nil || a.sorted < len(q.Order) {
			comparisons = math.Log2(x.Rows + 1)
		}
		x.Cost += x.Rows * comparisons * comparisonCost
	}
	if q.Limit != nil && q.Limit.Op == scalar.Constant {
		x.Rows = min(x.Rows, float64(q.Limit.Value.Int()))
	}
	x.Rows = max(x.Rows, 1)
	x.Columns = len(q.Results)
	return x
}

func (e estimator) of(n *node, w want) Estimate {
	switch {
	case n.Op == algebra.Table && e.sizes[n.Name] > 0:
		return e.chooseAccess(n, w).estimate(e.sizes[n.Name])
	case n.Op == algebra.Single:
		return Estimate{Rows: 1, unfiltered: 1}
	case len(n.In) == 0:
		return Estimate{Rows: unknownRows, Cost: unknownRows * rowCost, unfiltered: unknownRows}
	}
	x := e.of(n.In[0], e.below(n, w))
	switch n.Op {
	case algebra.Filter: // the access may have applied some of the conditions
		x.Rows = min(x.Rows, x.unfiltered*shareOf(n.Exprs))
	case algebra.Join:
		x = e.join(n, x)
	case algebra.Aggregate:
		groups := math.Pow(distinctValues, float64(len(n.Keys)))
		x.Rows = min(x.Rows, groups)
		x.unfiltered = min(x.unfiltered, groups)
	case algebra.Union, algebra.Recursive:
		for _, in := range n.In[1:] {
			more := e.of(in, want{})
			x.Rows += more.Rows
			x.Cost += more.Cost
			x.unfiltered += more.unfiltered
		}
	default:
	}
	return x
}

// join assumes that equal columns are a foreign key of the larger side.
func (e estimator) join(n *node, left Estimate) Estimate {
	right := e.of(n.In[1], want{})
	if a := e.lookupOf(n, 1); a != nil {
		right.Cost = min(right.Cost, left.Rows*float64(a.seekWork())*rowCost)
	}
	x := left
	if n.Kind.Pairs() {
		share := shareOf(n.Exprs)
		if len(slices.Concat(n.Columns...)) > 0 {
			share /= min(left.unfiltered, right.unfiltered)
		}
		x.Rows *= right.Rows * share
		x.unfiltered = max(x.unfiltered*right.unfiltered*share, 1)
	}
	if n.Kind != algebra.Inner {
		x.Rows = max(x.Rows, left.Rows)
	}
	x.Cost += right.Cost + x.Rows*rowCost
	return x
}

// estimate is for a table with the given number of rows.
func (a *access) estimate(size float64) Estimate {
	spans := 1.0
	for _, e := range a.equal {
		spans *= float64(e.count())
	}
	perSpan := 1.0
	if !a.isPoint() {
		perSpan = size / math.Pow(distinctValues, float64(len(a.equal)))
		perSpan *= math.Pow(otherShare, float64(len(a.bounds)))
	}
	rows := min(spans*perSpan, size)
	return Estimate{Rows: rows, Cost: (spans*float64(a.seekWork()) + rows) * rowCost, unfiltered: size}
}

// shareOf returns the share of the rows that satisfy all conditions.
func shareOf(conditions []*expr) float64 {
	share := 1.0
	for _, c := range conditions {
		if op, _, _, ok := sqlfunc.AsComparison(c); ok && op == "=" {
			share /= distinctValues
		} else {
			share *= otherShare
		}
	}
	return share
}
