// Package backend implements the server's backend on a running pipeline. The command run and programs that embed a pipeline
// share it.
package backend

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/internal/base/cmdline"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/base/quota"
	"github.com/tridentd/tridentd/internal/base/staleness"
	"github.com/tridentd/tridentd/internal/runtime/query"
	"github.com/tridentd/tridentd/internal/runtime/run"
	"github.com/tridentd/tridentd/internal/server"
	"github.com/tridentd/tridentd/internal/server/console"
	"github.com/tridentd/tridentd/state"
	"github.com/tridentd/tridentd/txstate"
)

// Backend adapts a running pipeline to the server.
type Backend struct {
	h    *engine.Handle
	run  *run.Supervisor // of h
	stop func()
	file *File        // nil unless the pipeline was read from one
	log  hclog.Logger // of reloads; set with file

	versions  versions
	staleness *run.Staleness
	unwatch   func() // stops staleness
	relayed   *relayed
	sampler   *sampler
	sizes     sizes
	views     viewStatuses
	budget    *quota.Pool
	verifier  verifier
	stopped   atomic.Bool                   // ServeStopped has been called
	culprit   atomic.Pointer[server.Record] // the record that has stopped the run, once ServeStopped has read it
}

var _ interface {
	server.Answering
	server.Cataloger
	server.Computing
	server.Positioner
	server.Checkpointer
	server.Monitor
	server.Profiler
	server.WaitReporter
	server.Browser
	server.Historian
	server.Auditor
	server.Operator
	server.Verifier
	server.Reloader
} = (*Backend)(nil)

// New returns the backend of a run. stop requests a shutdown. The caller closes the backend after its server.
func New(h *engine.Handle, stop func()) *Backend {
	b := &Backend{h: h, run: run.Of(h), stop: stop, sampler: startSampler(h)}
	b.budget = query.NewBudget(h.MemoryLimit())
	b.unwatch = b.watchStaleness()
	run.Of(h).ServeReports(b.report)
	return b
}

// ownStore copies the store of a run. When the run has none open, package admin would open the data directory itself,
// and keep a standby from taking over. ownStore prevents that by not returning batch.CodeUnavailable.
type ownStore struct{ h *engine.Handle }

func (s ownStore) Checkpoint(ctx context.Context, dir string) (batch.Txid, error) {
	run.Of(s.h).FetchBases(ctx)
	txid, err := s.h.Checkpoint(ctx, dir)
	if err == nil || batch.CodeOf(err) != batch.CodeUnavailable {
		return txid, err
	}
	why := server.ErrorStatusOf(err, time.Time{})
	why.Code = batch.CodeStoreInUse
	return 0, why.Err()
}

// Close stops the backend's goroutines.
func (b *Backend) Close() {
	b.sampler.stop()
	b.unwatch()
	b.CancelVerifying()
}

// NewHandler returns the API and the console of a run, for a program that has its own listener. It sets cfg.Backend,
// cfg.Console and cfg.DataDir. closeHandler ends the event streams and the background work.
func NewHandler(h *engine.Handle, cfg server.Config) (_ http.Handler, closeHandler func(), _ error) {
	b := New(h, h.Drain)
	cfg.Backend, cfg.Console = b, console.Files()
	cfg.DataDir = h.Dir()
	srv, err := server.New(cfg)
	if err != nil {
		b.Close()
		return nil, nil, err
	}
	remove := run.Of(h).AddReader(srv)
	return srv.Handler(), func() {
		remove()
		srv.EndReads()
		srv.Close(context.Background()) //nolint:errcheck // it has no listener
		b.Close()
	}, nil
}

// forClient gives a usage error the code that the server answers with status 400.
func forClient(err error) error {
	if _, coded := errors.AsType[*batch.Error](err); cmdline.IsUsageError(err) && !coded {
		return batch.NewError(batch.Permanent, batch.CodeConfiguration, "", err, "")
	}
	return err
}

// Speller lets the server spell errors for the running version of the pipeline.
func (b *Backend) Speller() phrase.Speller { return b.run.Plan().Speller() }

func notFound(format string, args ...any) error {
	return server.NotFound(forClient(cmdline.UsageErrorf(format, args...)))
}

// Status implements server.Backend.
func (b *Backend) Status(ctx context.Context) server.Status {
	paused := b.h.Paused() // first, so that every batch that began before the pause is listed or has ended
	st := StatusOf(b.sampler.replica.status(b.h))
	st.Paused, st.Cluster = paused, clusterOf(b.h.Cluster())
	st.Held = b.stopped.Load()
	st.Warnings = slices.Concat(st.Warnings, b.advice())
	st.Drift = b.run.Drift(ctx).Causes
	if master := masterSummary(b.h); master != nil {
		st.Cluster.MasterStatus = &master.Status
		if len(master.Status.Slow) > 0 { // it covers all slots
			st.Slow = master.Status.Slow
		}
	}
	if st.LastError != nil {
		st.LastError.Record = b.culprit.Load()
	}
	return st
}

// States implements server.Backend.
func (b *Backend) States(context.Context) ([]state.Schema, error) {
	snap, err := b.run.Store().Snapshot()
	if err != nil {
		return nil, err
	}
	defer snap.Close() //nolint:errcheck // nothing was written
	return snap.Schemas()
}

// Query implements server.Backend.
func (b *Backend) Query(ctx context.Context, name string, keys []string, w server.RowWriter) error {
	reader := b.beginRead(ctx)
	v, snap, err := b.readRows()
	if err != nil {
		return err
	}
	defer snap.Close() //nolint:errcheck // nothing was written
	warning := b.File().Warning()
	t, err := v.answers.Table(snap, name)
	if errors.Is(err, query.ErrOtherVersion) {
		return err
	}
	if err != nil {
		return server.NotFound(withWarning(err, warning))
	}
	if warning != "" {
		query.Warn(w, warning)
	}
	if err := t.CheckStaleness(reader); err != nil {
		return cmp.Or(t.Check(ctx), err)
	}
	reader.WarnOfDrift(t.Schema.Name)
	t.WarnOfPauses(ctx, reader)
	return t.Write(ctx, keys, w)
}

// Ledger implements server.Backend.
func (b *Backend) Ledger(ctx context.Context, from, to batch.Txid, emit func(*txstate.Entry) error) error {
	for e, err := range b.h.Entries(ctx, from, to) {
		if err != nil {
			return err
		}
		if err := emit(&e); err != nil {
			return err
		}
	}
	return nil
}

// Queries implements server.Answering.
func (b *Backend) Queries() []server.QueryInfo { return b.current().queries.List() }

// Call implements server.Answering.
func (b *Backend) Call(ctx context.Context, c server.QueryCall, w server.RowWriter) error {
	memory := quota.Open(ctx) // until the request ends
	if err := memory.Expect(ctx, quota.DecodedCopies*len(c.Args)); err != nil {
		return err
	}
	prepared := b.current()
	call, err := prepared.queries.Prepare(c)
	if err != nil {
		return err
	}
	if err := b.h.WaitFor(ctx, c.AtLeast); err != nil {
		return fmt.Errorf("query %s: waiting for txid %d: %w", c.Name, c.AtLeast, err)
	}
	reader := b.beginRead(ctx)
	v, snap, err := b.readRows()
	if err != nil {
		return err
	}
	defer snap.Close() //nolint:errcheck // nothing was written
	if v != prepared {
		if call, err = v.queries.Prepare(c); err != nil {
			return err
		}
	}
	if warning := b.File().Warning(); warning != "" {
		query.Warn(w, warning)
	}
	q, err := query.Named(v.answers.Plan(), c.Name)
	if err != nil {
		return err
	}
	if err := reader.Check(v.answers.SourcesOf(q.States...)); err != nil {
		return err
	}
	return call.Answer(staleness.WithAtLeast(ctx, c.AtLeast), v.answers, snap, b.h.Entries, w)
}

// Stop implements server.Backend.
func (b *Backend) Stop() { b.stop() }

// Positions implements server.Positioner. After the run has ended, the process no longer holds the store.
func (b *Backend) Positions(ctx context.Context) (txstate.Snapshot, error) {
	snap, err := b.h.Positions(ctx)
	if err != nil && b.Stopped() {
		err = server.NotFound(err)
	}
	return snap, err
}

// CheckpointPlaced answers server.Client.CheckpointPlaced.
func (b *Backend) CheckpointPlaced(ctx context.Context, dir string) (batch.Txid, error) {
	return b.run.CheckpointPlaced(ctx, dir)
}

// Checkpoint implements server.Checkpointer.
func (b *Backend) Checkpoint(ctx context.Context, dir string) (batch.Txid, error) {
	b.run.FetchBases(ctx)
	return b.h.Checkpoint(ctx, dir)
}

// Hanging returns an error if the process should be restarted.
func (b *Backend) Hanging() error { return b.run.Hanging() }

// WaitFor blocks until the process has a txid, the run has ended or ctx is done.
func (b *Backend) WaitFor(ctx context.Context, txid batch.Txid) error { return b.h.WaitFor(ctx, txid) }
