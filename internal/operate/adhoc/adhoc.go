// Package adhoc answers a SELECT over the committed states and streams of a pipeline.
//
// A query is bound and planned like a materialized view, and package execute runs the plan on a snapshot. Plans take
// their parameters and the time when they run, so they are kept for as long as the tables stay the same.
package adhoc

import (
	"context"
	"runtime/debug"
	"sync/atomic"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/quota"
	"github.com/tridentd/tridentd/internal/operate/adhoc/execute"
	"github.com/tridentd/tridentd/internal/runtime/compute"
	"github.com/tridentd/tridentd/internal/runtime/query"
)

// Errors that a query's own error may wrap.
var (
	// ErrMemory means that the query needs more memory than one reader may have.
	ErrMemory = quota.ErrMemory
	// ErrDisk means that the temporary files of the queries have become too large.
	ErrDisk = execute.ErrDisk
)

// Engine runs the ad hoc queries over one plan of a pipeline. It is safe for concurrent use.
type Engine struct {
	answers *query.Answers
	limits  *execute.Limits
	costs   func(context.Context) []query.Cost // may be nil
	catalog atomic.Pointer[Catalog]            // the one that was used last
}

// New returns an engine with limits of its own.
func New(a *query.Answers, o query.SQLOptions) *Engine {
	return &Engine{answers: a, limits: execute.NewLimits(o), costs: o.Costs}
}

// Answers returns the version of the pipeline that the engine queries.
func (e *Engine) Answers() *query.Answers { return e.answers }

// WithAnswers implements query.SQL.
func (e *Engine) WithAnswers(a *query.Answers) query.SQL {
	return &Engine{answers: a, limits: e.limits, costs: e.costs}
}

// guard is deferred. It turns a panic into an error, because a reader must not be able to stop the pipeline.
func guard(err *error) {
	if v := recover(); v != nil {
		*err = batch.NewError(batch.Permanent, batch.CodeInternal, "query", &compute.PanicError{Value: v, Stack: debug.Stack()},
			"this is a bug in tridentd: report it with the query; the pipeline is not affected")
	}
}
