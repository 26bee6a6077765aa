package engine

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/codec"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/query"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/txstate"
)

// QueryStream is a query that [Query] has declared.
type QueryStream[A, R any] struct {
	name string
	plan *plan.Query
	gate func() (*query.ReadGate, error)
}

// Query declares a named query, like a DRPC stream in Trident. f builds the stream of answers from the stream of
// arguments. It may use [Lookup] and [StateQuery] on the states of p, which must already be declared, and any operator
// that works within a batch. It cannot keep state.
//
// Each call runs as a batch of one value over the states as of one committed txid, so the same arguments at the same
// txid give the same answer. [Batch.Txid] and [Batch.Time] are those of that txid.
//
// A is a struct whose fields are the arguments, named as by codec.JSON. R follows the rules for the rows of
// [PartitionPersist]. Call the query with [QueryStream.Ask], with the command query --call, or over HTTP.
func Query[A, R any](p *Pipeline, name string, f func(args Stream[A]) Stream[R]) *QueryStream[A, R] {
	q := &QueryStream[A, R]{name: name, gate: sync.OnceValues(func() (*query.ReadGate, error) {
		pl, err := p.Plan()
		if err != nil {
			return nil, err
		}
		return query.NewReadGate(pl, query.ReadGateOptions{}), nil
	})}
	p.checkName("query", name)
	if slices.ContainsFunc(p.queries, func(o *queryDef) bool { return o.plan.Name == name }) {
		p.errorf("two queries are named %q", name)
	}
	params, err := value.RowOf[A]()
	if err != nil {
		p.errorf("query %s: arguments: %w", name, err)
		return q
	}
	dec := codec.JSON[A]()
	if err := dec.Err(); err != nil {
		p.errorf("query %s: arguments: %w", name, err)
		return q
	}
	rows, err := value.RowOf[R]()
	if err != nil {
		p.errorf("query %s: answer: %w", name, err)
		return q
	}
	rows = rows.For(value.Foreign)
	inner := New(p.name)
	inner.outer = p
	n := newNode[A]("arguments")
	answers := f(Stream[A]{n: n, flow: &flow{p: inner, trail: &trail{}}})
	if answers.flow == nil || answers.p != inner {
		p.errorf("query %s: the returned stream is not derived from the arguments", name)
		return q
	}
	attach(answers, func(b *builder) push[R] {
		var left []R
		b.begin = append(b.begin, func(*rec) { left = nil }) // an earlier answer may still use the old slice
		b.end = append(b.end, func(rc *rec) {
			if len(left) > 0 {
				rc.tc.Persist[0] = left
			}
		})
		return func(_ *rec, v R) { left = append(left, v) }
	})
	q.plan = &plan.Query{
		Name: name, Params: params.Columns(), Columns: rows.Columns(), Exchanges: inner.exchanges,
		Decode: func(text []byte) (any, error) {
			var args A
			d := dec.New()
			if err := d.Begin(nil); err != nil {
				return nil, err
			}
			if err := d.Decode(&batch.Record{Value: text}, &args); err != nil {
				return nil, batch.NewError(batch.Permanent, batch.CodeConfiguration, "query", fmt.Errorf("arguments of query %s: %w", name, err), "")
			}
			return args, nil
		},
		NewTask: func(args any) plan.Task {
			v, _ := args.(A)
			return &argumentsTask[A]{chains: chains{n: n}, args: v}
		},
		Rows: func(left any, emit func([]value.Value) error) error {
			var buf []byte
			var row []value.Value
			for _, v := range left.([]R) {
				var err error
				if buf, err = rows.Encode(buf[:0], v); err != nil {
					return fmt.Errorf("query %s: answer: %w", name, err)
				}
				row = row[:0]
				for rest := buf; len(rest) > 0; {
					var cell value.Value
					if cell, rest, err = value.DecodeBinary(rest); err != nil {
						return fmt.Errorf("query %s: answer: %w", name, err)
					}
					row = append(row, cell)
				}
				if err := emit(row); err != nil {
					return err
				}
			}
			return nil
		},
	}
	p.queries = append(p.queries, &queryDef{plan: q.plan, inner: inner})
	return q
}

// queryDef is a query under construction.
type queryDef struct {
	plan  *plan.Query
	inner *Pipeline // the pipeline that the query's streams belong to
}

// finish completes the query's plan, and returns the mistakes in its definition.
func (q *queryDef) finish() []error {
	var errs []error
	for _, err := range q.inner.errs {
		errs = append(errs, fmt.Errorf("query %s: %w", q.plan.Name, err))
	}
	keeps := func(name string) {
		errs = append(errs, batch.NewError(batch.Permanent, batch.CodeConfiguration, "",
			fmt.Errorf("query %s: it keeps a state, %s", q.plan.Name, name), "a query cannot write: use BatchAggregate, which aggregates within one call"))
	}
	for _, e := range q.inner.exchanges {
		if e.OwnState() != nil {
			keeps(e.OwnState().Schema.Name)
		}
	}
	for _, p := range q.inner.persists {
		keeps(p.Name)
	}
	if len(q.inner.sources)+len(q.inner.statics) > 0 {
		errs = append(errs, batch.NewError(batch.Permanent, batch.CodeConfiguration, "", fmt.Errorf("query %s: it declares a source or a table of its own", q.plan.Name), ""))
	}
	q.plan.States, q.plan.Tables = distinctSorted(q.inner.reads), distinctSorted(q.inner.tablesRead)
	q.plan.Lines = append([]string{"query " + q.plan.Name + ": " + columnNames(q.plan.Params) + " to " + columnNames(q.plan.Columns)}, q.inner.lines...)
	return errs
}

func distinctSorted(names []string) []string {
	names = slices.Clone(names)
	slices.Sort(names)
	return slices.Compact(names)
}

// argumentsTask sends one value, such as the arguments of a call, through a chain of a query.
type argumentsTask[A any] struct {
	chains
	args A
}

func (t *argumentsTask[A]) Begin(tc *plan.TaskContext) error { return t.start(tc) }
func (t *argumentsTask[A]) Process(*batch.Chunk) error       { panic("engine: a query takes no records") }

func (t *argumentsTask[A]) End() error {
	t.rc.time = txstate.NoTime
	t.cur.push.(push[A])(&t.rc, t.args)
	return t.finish()
}

// Answer is the result of a query.
type Answer[R any] struct {
	Txid batch.Txid // the commit that the query saw
	Rows []R        // in the order in which they were emitted
}

// AskOption is a setting of one call of a query.
type AskOption func(*asking)

type asking struct{ atLeast batch.Txid }

// AtLeast makes a call wait until txid has committed, so that a caller can read its own writes. The call's context
// limits the wait.
func AtLeast(txid batch.Txid) AskOption { return func(a *asking) { a.atLeast = txid } }

// Ask runs the query on what the running pipeline has committed. Cancelling ctx ends the call, but does not interrupt a
// function of the query that is running.
func (q *QueryStream[A, R]) Ask(ctx context.Context, h *Handle, args A, opts ...AskOption) (Answer[R], error) {
	var o asking
	for _, f := range opts {
		f(&o)
	}
	if err := h.WaitFor(ctx, o.atLeast); err != nil {
		return Answer[R]{}, fmt.Errorf("query %s: waiting for txid %d: %w", q.name, o.atLeast, err)
	}
	snap, err := h.Snapshot()
	if err != nil {
		return Answer[R]{}, err
	}
	defer snap.Close() //nolint:errcheck // it only reads
	clock, err := h.clockOf(ctx, snap.Txid())
	if err != nil {
		return Answer[R]{}, err
	}
	a, err := q.AskSnapshot(ctx, snap, clock, args)
	return a, h.run.Store().Explain(err)
}

// AskSnapshot runs the query on a snapshot. clock is the timestamp of the snapshot's last batch.
func (q *QueryStream[A, R]) AskSnapshot(ctx context.Context, snap *pebblestate.Snapshot, clock time.Time, args A) (Answer[R], error) {
	gate, err := q.gate()
	if err != nil {
		return Answer[R]{}, err
	}
	answers, err := gate.At(snap)
	if err != nil {
		return Answer[R]{}, err
	}
	a, err := answers.Ask(ctx, q.plan, args, snap, clock)
	if err != nil {
		return Answer[R]{}, err
	}
	out := Answer[R]{Txid: a.Txid}
	for _, part := range a.Parts {
		out.Rows = append(out.Rows, part.([]R)...)
	}
	return out, nil
}

// clockOf returns the timestamp of a committed batch, or the zero time for txid 0.
func (h *Handle) clockOf(ctx context.Context, txid batch.Txid) (time.Time, error) {
	if txid == 0 {
		return time.Time{}, nil
	}
	for e, err := range h.Entries(ctx, txid, txid) {
		return e.Time, err
	}
	return time.Time{}, nil
}

// describeQueries returns the plan's lines about queries.
func describeQueries(queries []*plan.Query) []string {
	var lines []string
	for _, q := range queries {
		lines = append(lines, q.Lines...)
	}
	return lines
}

func sortedQueries(defs []*queryDef) []*plan.Query {
	var all []*plan.Query
	for _, d := range defs {
		all = append(all, d.plan)
	}
	slices.SortFunc(all, func(a, b *plan.Query) int { return strings.Compare(a.Name, b.Name) })
	return all
}
