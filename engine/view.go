package engine

import (
	"context"
	"math"
	"slices"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/relname"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/format/gostruct"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/query"
	"github.com/tridentd/tridentd/internal/runtime/run"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/state"
)

// ReadView returns all rows of a view, and the txid that they are from. It also reads a table with a primary key, and
// the states and updating streams of other pipelines. For a view that is not materialized, import package adhoc. While a
// table that the view needs is being copied from its database, ReadView waits.
//
// T is a struct. Each exported field gets the column with its name in snake case, or the one in its trident:"name" tag;
// "-" skips the field. Other columns are ignored. For a view with one column, T may also be the type of that column.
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
// A field may also be a pointer or an sql.Scanner, which can take null. A scanner gets text for all but booleans,
// integers, floats and times. A value that does not fit its field is an error.
func ReadView[T any](ctx context.Context, h *Handle, name string) ([]T, batch.Txid, error) {
	w := &structWriter[T]{view: name}
	err := h.whenLoaded(ctx, func(answers *query.Answers, snap *pebblestate.Snapshot) error {
		if isPlainView(answers, name) {
			parsed, _ := relname.Parse(name)
			return h.sql().WithAnswers(answers).Answer(ctx, query.SQLRequest{
				Text:     "TABLE " + parsed.SQL(),
				Snapshot: func() (*pebblestate.Snapshot, error) { return snap, nil },
				Timeout:  math.MaxInt64, // ctx limits it
			}, w)
		}
		t, err := findView(answers, snap, name)
		if err != nil {
			return err
		}
		return t.Write(ctx, nil, w)
	})
	if err != nil {
		return nil, 0, h.adapt(err)
	}
	return w.rows, w.txid, nil
}

// whenLoaded calls read with the latest snapshot. While that fails with batch.CodeLoading, it waits for the next batch
// and calls read again.
func (h *Handle) whenLoaded(ctx context.Context, read func(*query.Answers, *pebblestate.Snapshot) error) error {
	var next batch.Txid
	if run.PlanOf(h.run).StartsWithoutInput() { // its first batch writes the rows of totals
		next = 1
	}
	for {
		if err := h.run.WaitFor(ctx, next); err != nil {
			return err
		}
		p, snap, err := run.Read(h.run)
		if err != nil {
			return err
		}
		next = snap.Txid() + 1
		err = read(query.NewAnswers(p), snap)
		snap.Close() //nolint:errcheck // it only reads
		if batch.CodeOf(err) != batch.CodeLoading {
			return err
		}
	}
}

// findView is query.Answers.Table, but also finds a state that no batch has written yet.
func findView(answers *query.Answers, snap *pebblestate.Snapshot, name string) (*query.Table, error) {
	all, err := answers.Tables(snap)
	if err != nil {
		return nil, err
	}
	if i := slices.IndexFunc(all, func(t *query.Table) bool { return t.Schema.Name == name }); i >= 0 {
		return all[i], nil
	}
	return answers.Table(snap, name)
}

func isPlainView(answers *query.Answers, name string) bool {
	r := answers.Outline().Relation(relname.Canonical(name))
	return r != nil && r.Kind == plan.KindView && r.Unreadable == ""
}

// structWriter is a query.RowWriter that collects the rows as Go values.
type structWriter[T any] struct {
	view    string
	txid    batch.Txid
	decoder *gostruct.Decoder[T]
	rows    []T
}

func (w *structWriter[T]) Begin(txid batch.Txid, columns []state.Column) (err error) {
	w.txid = txid
	if w.decoder, err = gostruct.NewDecoder[T](columns); err != nil {
		return viewError(w.view, err, "")
	}
	return nil
}

func (w *structWriter[T]) Row(values []value.Value) error {
	row, err := w.decoder.Decode(values)
	if err != nil {
		return viewError(w.view, err, "")
	}
	w.rows = append(w.rows, row)
	return nil
}

func viewError(name string, cause error, remedy string) error {
	return batch.NewError(batch.Permanent, batch.CodeConfiguration, "view "+name, cause, remedy)
}
