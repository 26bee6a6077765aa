package query

import (
	"context"
	"errors"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/quota"
	"github.com/tridentd/tridentd/internal/base/staleness"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/state"
)

// This file declares ad hoc queries in SQL. Package operate/adhoc implements them: see SQLSupport.

// SQL runs ad hoc queries. It is safe for concurrent use.
type SQL interface {
	// Answer runs a query, and writes its result to w.
	Answer(ctx context.Context, q SQLRequest, w RowWriter) error
	// WithAnswers returns an SQL that queries another plan, and shares its limits with this one.
	WithAnswers(a *Answers) SQL
	// Advice returns a line for each missing index that queries have repeatedly needed.
	Advice() []string
	// Views returns the statuses in tridentd.views, for the staleness.Reader of ctx. It waits for no other query.
	Views(ctx context.Context, snap *pebblestate.Snapshot) ([]ViewStatus, error)
}

// ViewStatus is the status of a view or a sink.
type ViewStatus struct {
	Name   string
	Status staleness.Condition
	Cause  string
}

// SQLRequest is one ad hoc query.
type SQLRequest struct {
	Text string
	// Snapshot is called once. The query closes the snapshot before it writes the first row.
	Snapshot func() (*pebblestate.Snapshot, error)
	Timeout  time.Duration // for waiting and computing, but not for writing
	MaxRows  int64         // 0 for all
	// Within may be nil. Otherwise the query sees only the selected rows of that state.
	Within *Selection
}

// RowWriter receives the result of a query. It has the same methods as server.RowWriter.
type RowWriter interface {
	Begin(txid batch.Txid, columns []state.Column) error
	Row(values []value.Value) error
}

// ResultMemory returns the part of a run's memory limit that one result of engine.ReadView may take, or 0 if the run has no
// limit.
func ResultMemory(limit int64) int64 {
	if limit == 0 {
		return 0
	}
	return max(limit/8, 16<<20)
}

// NewBudget returns the budget of all readers for a run's memory limit, which is 0 if the run has none.
func NewBudget(limit int64) *quota.Pool {
	const least, withoutLimit = 32 << 20, 1 << 30
	if limit == 0 {
		return quota.NewPool(withoutLimit)
	}
	return quota.NewPool(max(limit/2, least))
}

// SQLOptions limit all ad hoc queries of a process together.
type SQLOptions struct {
	Memory *quota.Pool // nil for a budget of their own, of the default size
	Dir    string      // for temporary files; empty for the system's
	// Busy reports whether a batch is being processed. It is nil if the process runs no pipeline.
	Busy func() bool
	// Costs returns the known costs of tables, views and sinks. It may be nil.
	Costs func(context.Context) []Cost
}

// Cost is the time and disk space that the operators of a table, a view or a sink use. A shared operator is divided
// equally among its owners, so the costs add up to the pipeline's total.
type Cost struct {
	Name  string
	Time  time.Duration // on all threads together
	Bytes int64         // on disk
	// SharedTime and SharedBytes are the parts of Time and Bytes that come from shared operators. SharedWith names
	// their other owners.
	SharedTime  time.Duration
	SharedBytes int64
	SharedWith  []string
}

// NewSQL returns an SQL that runs ad hoc queries over the tables of a. In a program built without SQL, every query
// fails.
func NewSQL(a *Answers, o SQLOptions) SQL {
	if support == nil {
		return withoutSQL{}
	}
	return support.NewSQL(a, o)
}

type withoutSQL struct{}

func (s withoutSQL) WithAnswers(*Answers) SQL { return s }

func (withoutSQL) Advice() []string { return nil }

func (withoutSQL) Views(context.Context, *pebblestate.Snapshot) ([]ViewStatus, error) {
	return nil, nil
}

func (withoutSQL) Answer(context.Context, SQLRequest, RowWriter) error {
	return batch.NewError(batch.Permanent, batch.CodeConfiguration, "query", errors.New("this program was built without SQL"),
		`add import _ "github.com/tridentd/tridentd/adhoc" to it`)
}
