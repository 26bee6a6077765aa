// Package adhoc answers a SELECT over the committed states and streams of a pipeline.
//
// A query is compiled like a materialized view, into a pipeline of its own. Each table that it reads becomes a source of
// append-only rows. That pipeline computes a single batch over an empty store, and nothing commits. Its operators spill
// as those of any batch do. The result is complete before its first row is written, so a reader gets either all rows or
// an error, and a slow one holds no snapshot.
package adhoc

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"runtime"
	"runtime/debug"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/spill"
	"github.com/tridentd/tridentd/internal/compile/scalar"
	"github.com/tridentd/tridentd/internal/runtime/compute"
	"github.com/tridentd/tridentd/internal/runtime/exec"
	"github.com/tridentd/tridentd/internal/runtime/query"
)

func init() {
	query.NewSQL = func(a *query.Answers, o query.SQLOptions) query.SQL { return newRunner(a, o).answer }
}

const (
	// coresPerQuery divides the cores: next to a busy pipeline, all queries together take one in so many.
	coresPerQuery = 8
	defaultMemory = 256 << 20
	// minMemory is the least memory that is worth a further concurrent query.
	minMemory = 32 << 20
)

// runner limits the queries of one process.
type runner struct {
	answers *query.Answers
	turns   chan struct{} // has an element for each query that is computing
	memory  int64         // of one query
	spill   spill.Limits  // of one query
	disk    *disk
	busy    func() bool
	// rest is for how long a query pauses after a slice of work while the pipeline is busy.
	rest time.Duration
}

func newRunner(a *query.Answers, o query.SQLOptions) *runner {
	cores, memory := int64(runtime.GOMAXPROCS(0)), cmp.Or(o.Memory, defaultMemory)
	r := &runner{answers: a, disk: &disk{dir: o.Dir, limit: maxDisk}, busy: o.Busy}
	turns := int64(1)
	if o.Busy != nil {
		turns = max(min(cores/coresPerQuery, memory/minMemory), 1)
		r.rest = workSlice * time.Duration(max(coresPerQuery-cores, 0)) / time.Duration(cores)
	}
	r.turns, r.memory = make(chan struct{}, turns), memory/turns
	r.spill = exec.NewBudget(r.memory, 0, 0).Spill
	return r
}

// answer implements query.SQL.
func (r *runner) answer(ctx context.Context, q query.SQLRequest, w query.RowWriter) error {
	pool := spill.NewPool(r.spill, 1, r.disk.newFile)
	defer pool.Close()
	res, err := r.compute(ctx, q, pool)
	if err != nil {
		return err
	}
	return res.writeTo(w)
}

// compute waits for the query's turn, and returns its whole result.
func (r *runner) compute(ctx context.Context, q query.SQLRequest, pool *spill.Pool) (_ *result, err error) {
	timeout := func(format, remedy string) error {
		return batch.NewError(batch.Transient, batch.CodeTimeout, "query", fmt.Errorf(format, q.Timeout), remedy)
	}
	late := timeout("no result within %s", "select fewer rows by the leading key columns, or raise the timeout")
	ctx, cancel := context.WithTimeoutCause(ctx, q.Timeout, late)
	defer cancel()
	select {
	case r.turns <- struct{}{}:
		defer func() { <-r.turns }()
	case <-ctx.Done():
		if err := context.Cause(ctx); !errors.Is(err, late) {
			return nil, err
		}
		return nil, timeout("other queries have been running for all of %s", "retry, or raise the timeout")
	}
	defer func() {
		if v := recover(); v != nil { // a reader must not be able to stop the pipeline
			err = batch.NewError(batch.Permanent, batch.CodeInternal, "query", &compute.PanicError{Value: v, Stack: debug.Stack()},
				"this is a bug in tridentd: report it with the query; the pipeline is not affected")
		}
	}()
	snap, err := q.Snapshot()
	if err != nil {
		return nil, err
	}
	defer snap.Close() //nolint:errcheck // it only reads
	tables, err := r.answers.Tables(snap)
	if err != nil {
		return nil, err
	}
	limit := new(scalar.Limit)
	defer context.AfterFunc(ctx, limit.Stop)()
	c, err := compile(q.Text, tables, time.Now(), limit)
	if err != nil {
		return nil, cmp.Or(context.Cause(ctx), err)
	}
	res, space := newResult(c, snap.Txid(), q.MaxRows, pool.NewSpace()), pool.NewSpace()
	defer space.Close()
	if res.warnings, err = c.warnings(); err != nil {
		return nil, err
	}
	pace := r.pacer()
	for _, s := range c.scans {
		s.Pace = pace
	}
	c.catalog.Answer, c.catalog.Interrupt = res.add, func() error {
		pace()
		return ctx.Err()
	}
	if err := c.run(ctx, space); err != nil && !res.full() {
		return nil, cmp.Or(context.Cause(ctx), r.explain(err))
	}
	return res, res.finish()
}

// workSlice is for how long a query works between two pauses.
const workSlice = 10 * time.Millisecond

// pacer returns a function that a query calls often, and that leaves the processor to batches.
func (r *runner) pacer() func() {
	began := time.Now()
	return func() {
		if r.rest > 0 && time.Since(began) >= workSlice {
			if r.busy() {
				time.Sleep(r.rest)
			}
			began = time.Now()
		}
	}
}

// explain rewrites the failure of a query's batch, whose location and remedy are those for a pipeline.
func (r *runner) explain(err error) error {
	e, _ := errors.AsType[*batch.Error](err)
	switch code := batch.CodeOf(err); {
	case e == nil:
		return err
	case code == batch.CodeBatchTooLarge:
		return invalid(fmt.Errorf("one group, partition or value needs more than the %d MiB of memory that a query may use", r.memory>>20),
			"select fewer rows, use smaller groups or partitions, or raise memory_limit")
	case code == batch.CodeBadRecord, code == batch.CodeOverflow:
		return invalid(e.Err, "")
	}
	return err
}

// invalid returns the error for a query that the reader must change.
func invalid(cause error, remedy string) *batch.Error {
	return batch.NewError(batch.Permanent, batch.CodeConfiguration, "query", cause, remedy)
}
