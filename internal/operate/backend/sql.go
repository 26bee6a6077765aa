package backend

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/quota"
	"github.com/tridentd/tridentd/internal/base/staleness"
	"github.com/tridentd/tridentd/internal/runtime/query"
	"github.com/tridentd/tridentd/internal/runtime/run"
	"github.com/tridentd/tridentd/internal/server"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/state"
)

func (b *Backend) newSQL(answers *query.Answers) query.SQL {
	h := b.h
	clustered := run.Of(h).Plan().Cluster != nil // only the master knows which batches are in flight
	o := query.SQLOptions{Dir: h.Dir(), Busy: func() bool { return clustered || len(h.Status().InFlight) > 0 }}
	o.Memory = b.budget
	o.Costs = b.costs
	return query.NewSQL(answers, o)
}

// Budget returns the memory that all readers share.
func (b *Backend) Budget() *quota.Pool { return b.budget }

// Streams implements server.Computing.
func (b *Backend) Streams() (all []state.Schema) {
	for _, s := range b.current().answers.Streams() {
		if s.Unreadable == nil {
			all = append(all, s.Schema)
		}
	}
	return all
}

// SQL implements server.Computing.
func (b *Backend) SQL(ctx context.Context, q server.SQLQuery, within server.Selection, w server.RowWriter) error {
	timeout := cmp.Or(q.Timeout, server.DefaultCallTimeout)
	if q.AtLeast > 0 {
		deadline := time.Now().Add(timeout)
		waiting, cancel := context.WithDeadline(ctx, deadline)
		defer cancel()
		if err := b.h.WaitFor(waiting, q.AtLeast); errors.Is(err, context.DeadlineExceeded) {
			return batch.NewError(batch.Transient, batch.CodeTimeout, "query",
				fmt.Errorf("txid %d has not committed within %s", q.AtLeast, timeout), "raise the timeout, or retry")
		} else if err != nil {
			return err
		}
		timeout = max(time.Until(deadline).Round(time.Millisecond), time.Millisecond)
	}
	b.beginRead(ctx)
	current, snap, err := b.readRows()
	if err != nil {
		return err
	}
	defer snap.Close() //nolint:errcheck // nothing was written
	warning := b.File().Warning()
	if warning != "" {
		query.Warn(w, warning)
	}
	ctx = staleness.WithAtLeast(ctx, q.AtLeast)
	taken := func() (*pebblestate.Snapshot, error) { return snap, nil }
	request := query.SQLRequest{Text: q.Text, Snapshot: taken, Timeout: timeout, MaxRows: q.MaxRows}
	if within.State != "" {
		table, err := current.find(ctx, snap, within.State)
		if err != nil {
			return err
		}
		if request.Within, err = selectKeys(ctx, table, within); err != nil {
			return err
		}
	}
	return withWarning(current.sql.Answer(ctx, request, w), warning)
}

// ReadSQL returns a snapshot as of the last commit, and what runs queries over the version of the pipeline that its states
// belong to. The caller closes the snapshot.
func (b *Backend) ReadSQL() (query.SQL, *pebblestate.Snapshot, error) {
	v, snap, err := b.readRows()
	if err != nil {
		return nil, nil, err
	}
	return v.sql, snap, nil
}
