package adhoc

import (
	"context"
	"errors"
	"iter"
	"time"

	"github.com/tridentd/tridentd/internal/base/pgerror"
	"github.com/tridentd/tridentd/internal/base/quota"
	"github.com/tridentd/tridentd/internal/base/staleness"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/compile/sqlfunc"
	"github.com/tridentd/tridentd/internal/operate/adhoc/execute"
	"github.com/tridentd/tridentd/pebblestate"
)

// Run passes the rows of a statement to emit, which may use a row until it returns, and may take any time. args are
// constants of the types in p.Params, and now is the value of now().
//
// Each value has the representation of its type, except that a numeric is a string with PostgreSQL's text. Run returns
// the error of emit as it is, and the cause of ctx if that ends. The statement may have been prepared by another
// engine.
func (e *Engine) Run(
	ctx context.Context, snap *pebblestate.Snapshot, p *Prepared, args []sqlfunc.Value, now time.Time,
	emit func(row []value.Value) error,
) (err error) {
	defer guard(&err)
	ctx = e.limits.Memory().Enter(ctx)
	if len(args) != len(p.Params) {
		return execute.Invalid(pgerror.Errorf(pgerror.UndefinedParameter,
			"the query has the parameter $%d, and %d values are given", len(p.Params), len(args)),
			"write the values")
	}
	q, err := e.compiledFor(ctx, snap, p, args, now)
	if err != nil {
		return err
	}
	return e.run(ctx, snap, &p.statement, q, args, now, emit)
}

func (e *Engine) run(
	ctx context.Context, snap *pebblestate.Snapshot, s *statement, q *compiled, args []sqlfunc.Value, now time.Time,
	emit func(row []value.Value) error,
) error {
	memory := quota.Open(ctx)
	defer memory.Release()
	if err := memory.Reserve(ctx, int(q.size), itsPlan); err != nil {
		return err
	}
	if s.explains && !s.analyzes {
		return e.explain(ctx, snap, s, q, emit)
	}
	if err := q.checkReadable(ctx, snap); err != nil {
		return err
	}
	if err := q.checkStaleness(staleness.FromContext(ctx)); err != nil {
		return err
	}
	staleness.FromContext(ctx).WarnOfDrift(q.named...)
	e.answers.WarnOfPauses(ctx, staleness.FromContext(ctx), snap, q.sources)
	clock, err := value.FromTime(now.Truncate(time.Microsecond))
	if err != nil {
		return err
	}
	values := append(make([]value.Value, 0, 4), clock)
	for _, a := range args {
		values = append(values, sqlfunc.Argument(a))
	}
	if s.analyzes {
		return q.catalog.blameView(e.analyze(ctx, snap, q, values, emit))
	}
	_, err = q.plan.Run(ctx, e.limits, snap, values, emit)
	return q.catalog.blameView(err)
}

// checkStaleness returns an error if the rows that q reads may be older than the reader accepts.
func (q *compiled) checkStaleness(r *staleness.Reader) error {
	var removed []string
	for _, t := range q.tables {
		isRemoved, err := t.removed()
		if err != nil {
			return err
		}
		if isRemoved {
			removed = append(removed, t.Stored.Schema.Name)
		}
	}
	return r.Check(q.sources, removed...)
}

// Rows is a statement that runs as far as its rows are taken. It is for one goroutine at a time.
type Rows struct {
	next func() ([]value.Value, bool)
	stop func()
	err  error
}

var errClosed = errors.New("the rows have been closed")

// Open is Run for a caller that pulls the rows. The snapshot must stay open until they are closed.
func (e *Engine) Open(ctx context.Context, snap *pebblestate.Snapshot, p *Prepared, args []sqlfunc.Value, now time.Time) *Rows {
	r := new(Rows)
	r.next, r.stop = iter.Pull(func(yield func([]value.Value) bool) {
		r.err = e.Run(ctx, snap, p, args, now, func(row []value.Value) error {
			if !yield(row) {
				return errClosed
			}
			return nil
		})
	})
	return r
}

// Next returns the next row, which is valid until the next call. It returns nil at the end.
func (r *Rows) Next() ([]value.Value, error) {
	if row, ok := r.next(); ok {
		return row, nil
	}
	return nil, r.err
}

// Close releases what the statement holds.
func (r *Rows) Close() { r.stop() }
