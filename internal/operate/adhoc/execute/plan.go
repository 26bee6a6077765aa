// Package execute runs a planned query directly on a snapshot.
//
// Each node of the query's tree becomes an operator that pushes blocks of columns to its consumer, and computes with
// the expressions and accumulators of pipelines. A table is read by its key or by an index where the conditions, the
// order or a join allow that. Sorts, groups and joins spill to disk when memory is short, and all other buffers wait for it.
//
// The operators of a plan are kept from one short run to the next, so a lookup allocates almost nothing.
package execute

import (
	"context"
	"errors"
	"math"
	"sync"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/pgerror"
	"github.com/tridentd/tridentd/internal/base/quota"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/compile/algebra"
	"github.com/tridentd/tridentd/internal/compile/scalar"
	"github.com/tridentd/tridentd/pebblestate"
)

type (
	node = algebra.Node
	expr = scalar.Expr
	id   = algebra.ID
)

// Query is a planned tree, and what its reader does with the rows.
type Query struct {
	Root   *algebra.Node     // from planner.Plan
	Tables map[string]*Table // all that Root reads
	Order  []algebra.Sort
	// Offset and Limit read no column. They are nil if the query has none.
	Offset, Limit *scalar.Expr
	// Results are computed for the rows that remain.
	Results []*scalar.Expr
	// Parameters is the number of arguments of each run.
	Parameters int
}

// Plan runs a query. It is safe for concurrent use.
type Plan struct {
	query Query
	// definitions has the expression of each column that a Project computes.
	definitions map[id]*expr

	building sync.Mutex // held while operators are built, because nodes derive their properties on first use
	idle     sync.Pool  // of *instance
}

// NewPlan takes ownership of a query.
func NewPlan(q Query) *Plan {
	p := &Plan{query: q, definitions: map[id]*expr{}}
	q.Root.Contains(func(n *node) bool {
		for i := 0; n.Op == algebra.Project && i < len(n.Into); i++ {
			p.definitions[n.Into[i].ID] = n.Exprs[i]
		}
		return false
	})
	root := q.Root.Rewrite(p.orientJoin)
	root.In[0] = p.orientForOrder(root.In[0], p.wanted())
	p.query.Root = root
	return p
}

// wanted returns what the reader wants of the root's rows.
func (p *Plan) wanted() want {
	return want{order: p.query.Order, limited: p.query.Limit != nil, keyOrder: len(p.query.Order) == 0, tiesByKey: true}
}

// Run passes the rows of the result to emit, which may keep a row until it returns. While emit runs, the query holds
// only its memory and its temporary file. Run returns how many rows it has read from tables.
//
// The memory counts for the quota.Reader of ctx.
func (p *Plan) Run(
	ctx context.Context, limits *Limits, snap *pebblestate.Snapshot, args []value.Value,
	emit func(row []value.Value) error,
) (read int64, err error) {
	x, _ := p.idle.Get().(*instance)
	if x == nil || x.held > smallBuffer && quota.ReaderOf(ctx).Crowded() { // a new one has smaller blocks
		x = p.newInstance(nil)
	}
	x.begin(ctx, limits, snap, args)
	succeeded := false
	defer func() {
		if x.end() && succeeded {
			p.idle.Put(x)
		}
	}()
	err = x.execute(emit)
	succeeded = err == nil
	if err != nil && ctx.Err() != nil {
		err = context.Cause(ctx)
	}
	return x.read, err
}

// Explain describes the plan for people, with the key or the index by which it reads each table.
func (p *Plan) Explain() []string {
	notes := map[*node]string{}
	p.newInstance(notes)
	p.building.Lock()
	defer p.building.Unlock()
	return p.query.Root.Lines(func(n *node) (string, bool) { return notes[n], false })
}

// instance is one set of operators for a plan. It serves one run at a time.
type instance struct {
	*run
	rows          *rows // in their final order
	offset, limit int   // arguments; -1 for none
	results       *step
	columns       []*vec.Column // of the results

	skip, take int64 // the rows that are still to be skipped and returned
	row        []value.Value
	lists      account // of row
	emit       func(row []value.Value) error
}

func (p *Plan) newInstance(notes map[*node]string) *instance {
	p.building.Lock()
	defer p.building.Unlock()
	q := &p.query
	c := &compiler{Plan: p, run: newRun(q.Parameters), notes: notes, shared: map[string]*spool{}}
	x := &instance{run: c.run, offset: -1, limit: -1, row: make([]value.Value, len(q.Results)), lists: c.account()}
	if q.Offset != nil {
		x.offset = c.argument(q.Offset)
	}
	if q.Limit != nil {
		x.limit = c.argument(q.Limit)
	}
	keep := func() int64 { return x.skip + min(x.take, math.MaxInt64-x.skip) }
	x.rows = c.ordered(q.Root, algebra.ColumnsOf(q.Results...), p.wanted(), keep)
	x.results, x.columns = c.projection(x.rows.frame, q.Results)
	return x
}

var errEnough = errors.New("the result has enough rows")

func (x *instance) execute(emit func(row []value.Value) error) (err error) {
	if err := x.computeArguments(); err != nil {
		return err
	}
	if x.skip, err = x.rowCount(x.offset, "OFFSET", pgerror.InvalidRowCountInOffset, 0); err != nil {
		return err
	}
	if x.take, err = x.rowCount(x.limit, "LIMIT", pgerror.InvalidRowCountInLimit, math.MaxInt64); err != nil || x.take == 0 {
		return err
	}
	x.emit = emit
	err = x.rows.run(x.cut)
	x.emit = nil
	if errors.Is(err, errEnough) {
		return nil
	}
	return err
}

// rowCount returns the value of OFFSET or LIMIT.
func (x *instance) rowCount(argument int, what string, ifNegative pgerror.Code, otherwise int64) (int64, error) {
	if argument < 0 {
		return otherwise, nil
	}
	v, err := x.valueOf(argument)
	switch {
	case err != nil || v.IsNull():
		return otherwise, err
	case v.Int() < 0:
		return 0, Invalid(pgerror.Errorf(ifNegative, "%s must not be negative", what), "")
	}
	return v.Int(), nil
}

// cut applies OFFSET and LIMIT.
func (x *instance) cut(sel []int32) error {
	skipped := min(x.skip, int64(len(sel)))
	sel = sel[skipped:]
	sel = sel[:min(x.take, int64(len(sel)))]
	x.skip, x.take = x.skip-skipped, x.take-int64(len(sel))
	if err := x.results.apply(sel, x.write); err != nil || x.take > 0 {
		return err
	}
	return errEnough
}

func (x *instance) write(sel []int32) error {
	x.leaveTurn() // the reader may be slow
	if err := x.lists.pin(elementBytes(x.columns), "the arrays of a result"); err != nil {
		return err
	}
	for _, i := range sel {
		for k, c := range x.columns {
			x.row[k] = c.Value(int(i))
		}
		if err := x.emit(x.row); err != nil {
			return err
		}
	}
	return nil
}

// Invalid returns the error for a query that the reader must change.
func Invalid(cause error, remedy string) *batch.Error {
	return batch.NewError(batch.Permanent, batch.CodeConfiguration, "query", cause, remedy)
}
