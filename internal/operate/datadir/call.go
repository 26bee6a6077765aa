package datadir

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"maps"
	"slices"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/query"
	"github.com/tridentd/tridentd/internal/server"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/txstate"
)

// Queries answers the queries that a pipeline declares.
type Queries struct {
	plan *plan.Plan
}

// NewQueries returns the queries of a plan.
func NewQueries(pl *plan.Plan) *Queries { return &Queries{plan: pl} }

// List describes the queries.
func (qs *Queries) List() []server.QueryInfo {
	all := make([]server.QueryInfo, 0, len(qs.plan.Queries))
	for _, q := range qs.plan.Queries {
		all = append(all, server.QueryInfo{
			Name: q.Name, Params: q.Params, Columns: q.Columns, States: append([]string{}, q.States...),
		})
	}
	return all
}

// Call is a query with decoded arguments.
type Call struct {
	request server.QueryCall
	query   *plan.Query
	args    any
}

// Prepare finds the query of a request and decodes the arguments.
func (qs *Queries) Prepare(c server.QueryCall) (*Call, error) {
	q, err := query.Named(qs.plan, c.Name)
	if err != nil {
		return nil, server.NotFound(err)
	}
	text := c.Args
	if text == nil {
		var args []query.Arg
		for _, name := range slices.Sorted(maps.Keys(c.Texts)) {
			for _, v := range c.Texts[name] {
				args = append(args, query.Arg{Name: name, Text: v})
			}
		}
		if text, err = query.ArgsJSON(q.Params, args); err != nil {
			return nil, err
		}
	}
	args, err := q.Decode(text)
	if err != nil {
		return nil, err
	}
	return &Call{request: c, query: q, args: args}, nil
}

// Entries iterates over the ledger entries with txids in [from, to].
type Entries func(ctx context.Context, from, to batch.Txid) iter.Seq2[txstate.Entry, error]

// Answer evaluates the call on a snapshot and writes the result to w. The query sees the timestamp of the snapshot's
// last batch, which Answer reads from entries.
func (c *Call) Answer(
	ctx context.Context, answers *query.Answers, snap *pebblestate.Snapshot, entries Entries, w server.RowWriter,
) error {
	var clock time.Time
	if t := snap.Txid(); t > 0 {
		for e, err := range entries(ctx, t, t) {
			if err != nil {
				return err
			}
			clock = e.Time
		}
	}
	a, err := answers.Ask(ctx, c.query, c.args, snap, clock)
	if err != nil {
		return err
	}
	query.Warn(w, a.Notices...)
	if err := w.Begin(a.Txid, c.query.Columns); err != nil {
		return err
	}
	return a.Rows(func(row []value.Value) error { return w.Row(row) })
}

// Latest writes the answer as of the last committed txid to w.
func (c *Call) Latest(ctx context.Context, t *Target, timeout time.Duration, w server.RowWriter) error {
	limited, cancel := context.WithTimeoutCause(ctx, timeout,
		fmt.Errorf("query %s: no answer within %s; raise --timeout", c.request.Name, timeout))
	defer cancel()
	err := askOrRead(ctx, t.Dir, forRows(w, func(client *server.Client, w server.RowWriter) error {
		return client.Call(ctx, c.request, timeout, w) // the server enforces the timeout
	}), func(db *pebblestate.DB) error {
		return t.withRows(limited, db, func(db *pebblestate.DB) error {
			return withSnapshot(db, func(snap *pebblestate.Snapshot) error {
				return c.offline(limited, t.gate(limited, db), db, snap, w)
			})
		})
	})
	if errors.Is(err, context.DeadlineExceeded) && limited.Err() != nil {
		return context.Cause(limited)
	}
	return err
}

// AsOf writes the answer as of an earlier txid to w.
func (c *Call) AsOf(ctx context.Context, t *Target, at Moment, w server.RowWriter) error {
	return t.asOf(ctx, at, anyState, func(h *history, snap *pebblestate.Snapshot) error {
		return c.offline(ctx, h.gate, h.db, snap, w)
	})
}

func (c *Call) offline(
	ctx context.Context, gate *query.ReadGate, db ledgerReader, snap *pebblestate.Snapshot, w server.RowWriter,
) error {
	if err := checkReached(snap, c.request.AtLeast); err != nil {
		return err
	}
	answers, err := gate.At(snap)
	if err != nil {
		return err
	}
	return c.Answer(ctx, answers, snap, db.Store().Entries, w)
}

// checkReached fails if the snapshot of a stopped pipeline is before a txid.
func checkReached(snap *pebblestate.Snapshot, least batch.Txid) error {
	if snap.Txid() < least {
		return fmt.Errorf("the pipeline isn't running, and its store ends at txid %d, before %d", snap.Txid(), least)
	}
	return nil
}
