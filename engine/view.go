package engine

import (
	"context"
	"errors"
	"math"
	"strings"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/relname"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/query"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/state"
)

// ReadView returns all rows of a view, and the txid that they are from. It also reads a table with a primary key, and
// the states and updating streams of pipelines in YAML or Go. For a view that is computed on read, import package
// adhoc. While a table that the view needs is being copied from its database, ReadView waits. A view that has been
// removed from the pipeline is an error, even if its rows are still stored.
//
// After an edit, ReadView waits for an added view, but a changed one has the rows of its previous query until it is
// filled. [Handle.WaitCaughtUp] waits for that.
//
// The result may take an eighth of the run's memory limit, or 16 MiB if that is more. A larger one is an error. The bound
// applies to each call, and to an estimate of the size.
//
// T is a struct, or a pointer to one. Each exported field gets the column with its name in snake case, or the one in its
// trident:"name" tag; "-" skips the field. Other columns are ignored. For a view with one column, T may also be the type
// of that column.
//
//	text, uuid, enum, time, interval  string
//	boolean                           bool
//	integers, numeric                 decimal.Decimal, a float, or an integer type that holds the value
//	real, double precision            a float
//	date, timestamp, timestamptz      time.Time, in UTC
//	bytea                             []byte
//	json, jsonb                       json.RawMessage, or a type that encoding/json can fill
//	arrays                            a slice
//
// A field of the type any gets nil, a bool, an int64, a float64, a decimal.Decimal, a time.Time for a timestamp, a []any,
// a map[string]any, or else a string.
//
// A field may also be a pointer or an sql.Scanner, which can take null. A scanner gets text for all but booleans,
// integers, floats and times. A value that does not fit its field is an error.
func ReadView[T any](ctx context.Context, h *Handle, name string) ([]T, batch.Txid, error) {
	w := &structWriter[T]{viewDecoder: newViewDecoder[T](h, name)}
	err := h.whenLoaded(ctx, func(answers *query.Answers, snap *pebblestate.Snapshot) error {
		if r := plainView(answers, name); r != nil {
			text, err := w.selectFrom(r)
			if err != nil {
				return err
			}
			return h.sql().WithAnswers(answers).Answer(ctx, query.SQLRequest{
				Text:     text,
				Snapshot: func() (*pebblestate.Snapshot, error) { return snap, nil },
				Timeout:  math.MaxInt64, // ctx limits it
			}, w)
		}
		t, err := findView(ctx, answers, snap, name)
		if err != nil {
			return err
		}
		return w.scan(ctx, snap, t)
	})
	if err != nil {
		return nil, 0, h.spell(err)
	}
	return w.rows, w.txid, nil
}

// whenLoaded calls read with the latest snapshot, and repeats the call while the rows are not there yet. After
// batch.CodeLoading it first waits for the next batch. After query.ErrOtherVersion it waits until the store has this
// run's version of the pipeline.
func (h *Handle) whenLoaded(ctx context.Context, read func(*query.Answers, *pebblestate.Snapshot) error) error {
	var next batch.Txid
	if h.run.Plan().StartsWithoutInput() { // its first batch writes the rows of totals
		next = 1
	}
	for {
		if err := h.run.WaitFor(ctx, next); err != nil {
			return err
		}
		answers, snap, err := h.run.ReadRows()
		if err != nil {
			return err
		}
		err = read(answers, snap)
		snap.Close() //nolint:errcheck // it only reads
		switch {
		case errors.Is(err, query.ErrOtherVersion):
			if err := h.run.AwaitOwnVersion(ctx); err != nil {
				return err
			}
		case batch.CodeOf(err) == batch.CodeLoading:
			next = snap.Txid() + 1
		default:
			return err
		}
	}
}

// findView returns a table that is readable, and that the pipeline keeps up to date.
func findView(ctx context.Context, answers *query.Answers, snap *pebblestate.Snapshot, name string) (*query.Table, error) {
	t, err := answers.Find(snap, name)
	if err != nil {
		return nil, err
	}
	if err := t.CheckLive(); err != nil {
		return nil, err
	}
	return t, t.Check(ctx)
}

// plainView returns the named view if its rows are computed on each read, and otherwise nil.
func plainView(answers *query.Answers, name string) *plan.Relation {
	r := answers.Outline().Relation(relname.Canonical(name))
	if r == nil || !r.IsComputed() {
		return nil
	}
	return r
}

// structWriter is a query.RowWriter that collects the rows as Go values.
type structWriter[T any] struct {
	*viewDecoder[T]
	txid batch.Txid
	rows []T
}

// selectFrom returns the query for those columns of a plain view that T uses.
func (w *structWriter[T]) selectFrom(r *plan.Relation) (string, error) {
	var columns []state.Column
	for _, c := range r.Columns {
		columns = append(columns, state.Column{Name: c.Name})
	}
	if err := w.match(columns); err != nil {
		return "", err
	}
	var selected []string
	for i, c := range columns {
		if w.used[i] {
			selected = append(selected, relname.Quote(c.Name))
		}
	}
	parsed, _ := relname.Parse(w.view)
	return "SELECT " + strings.Join(selected, ", ") + " FROM " + parsed.SQL(), nil
}

// scan collects the rows of a table.
func (w *structWriter[T]) scan(ctx context.Context, snap *pebblestate.Snapshot, t *query.Table) error {
	if err := query.CheckListable(ctx, snap, t.Schema); err != nil {
		return err
	}
	if err := w.Begin(t.Txid(), query.Columns(t.Schema)); err != nil {
		return err
	}
	for stored, err := range t.Scan(ctx, query.Span{}, nil) {
		if err != nil {
			return err
		}
		row, err := w.decodeStored(t.Schema, stored.Key, stored.Value)
		if err != nil {
			return err
		}
		w.rows = append(w.rows, row)
	}
	return nil
}

func (w *structWriter[T]) Begin(txid batch.Txid, columns []state.Column) error {
	w.txid = txid
	return w.match(columns)
}

func (w *structWriter[T]) Row(values []value.Value) error {
	row, err := w.decode(values)
	if err != nil {
		return err
	}
	w.rows = append(w.rows, row)
	return nil
}

func viewError(name string, cause error, remedy string) error {
	return batch.NewError(batch.Permanent, batch.CodeConfiguration, "view "+name, cause, remedy)
}
