package datadir

import (
	"context"
	"errors"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/cmdline"
	"github.com/tridentd/tridentd/internal/base/delay"
	"github.com/tridentd/tridentd/internal/runtime/query"
	"github.com/tridentd/tridentd/internal/server"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/state"
)

// A command reads a store through the process that holds it, or directly if there is none. While a process starts or
// stops, neither works for a moment, so the command waits.

// errStarted means that a process holds the data directory that was to be read offline.
var errStarted = errors.New("the pipeline is not stopped")

const (
	startPatience = 3 * time.Second // the longest time for which a process holds the directory without serving it
	startEvery    = 50 * time.Millisecond
)

// refuseRunning fails if the pipeline is running.
func (t *Target) refuseRunning(ctx context.Context) error {
	if t.isRunning(ctx) {
		return t.errRunning()
	}
	return nil
}

func (t *Target) errRunning() error {
	return cmdline.UsageErrorf("a daemon is using %s: stop it first", t.Dir)
}

// isRunning reports whether a process answers on the control socket, unless it is held and so has left the directory.
func (t *Target) isRunning(ctx context.Context) bool {
	client, err := server.Dial(t.Dir)
	if err != nil {
		return false
	}
	defer client.Close()
	st, err := client.Status(ctx)
	return err != nil || !st.Held
}

// question asks a running process. began reports whether it has passed on a part of the answer.
type question func(*server.Client) (began bool, err error)

// forRows returns a question that calls ask to write rows to w, and notes whether the answer has begun.
func forRows(w server.RowWriter, ask func(*server.Client, server.RowWriter) error) question {
	return func(c *server.Client) (bool, error) {
		rows := &watchedRows{RowWriter: w}
		err := ask(c, rows)
		return rows.began, err
	}
}

type watchedRows struct {
	server.RowWriter
	began bool
}

func (w *watchedRows) Warn(text string) { query.Warn(w.RowWriter, text) }

func (w *watchedRows) WantsText() bool { return query.WantsText(w.RowWriter) }

func (w *watchedRows) TextFollows(sqlTypes []string) { query.TextFollows(w.RowWriter, sqlTypes) }

func (w *watchedRows) Begin(txid batch.Txid, columns []state.Column) error {
	w.began = true
	return w.RowWriter.Begin(txid, columns)
}

// askOrRead asks the process that runs in dir. If there is none, or it has closed the store, askOrRead calls read with
// the store. An answer that breaks off is an error, because read would repeat its beginning.
func askOrRead(ctx context.Context, dir string, ask question, read func(*pebblestate.DB) error) error {
	return whileInUse(ctx, func() error {
		var refusal error
		client, err := server.Dial(dir)
		switch {
		case err == nil:
			defer client.Close()
			var began bool
			began, refusal = ask(client)
			if began || !holdsNoStore(refusal) {
				return refusal
			}
		case !errors.Is(err, server.ErrNotRunning):
			return err
		}
		db, err := openAfter(ctx, dir, refusal)
		if err != nil {
			return err
		}
		defer db.Close() //nolint:errcheck // nothing was written
		return read(db)
	})
}

// holdsNoStore reports whether err may come from a process that is stopping, or whose pipeline has stopped permanently
// (--on-stop hold).
func holdsNoStore(err error) bool {
	return err != nil && !errors.Is(err, server.ErrNotFound) && batch.CodeOf(err) == batch.CodeUnavailable
}

// whileInUse repeats try for as long as it returns errStarted, up to startPatience.
func whileInUse(ctx context.Context, try func() error) error {
	for deadline := time.Now().Add(startPatience); ; {
		err := try()
		if !errors.Is(err, errStarted) || time.Now().After(deadline) {
			return err
		}
		if err := delay.Sleep(ctx, startEvery); err != nil {
			return err
		}
	}
}

// openAfter opens the store offline. refusal is the error with which a running process has refused the read, or nil if
// no process runs. If that process is closing the store, openAfter waits for it. If the process keeps the store open,
// openAfter returns refusal.
func openAfter(ctx context.Context, dir string, refusal error) (*pebblestate.DB, error) {
	if refusal == nil {
		return openOffline(ctx, dir)
	}
	for deadline, waited := time.Now().Add(startPatience), false; ; waited = true {
		st := liveStatus(ctx, dir)
		db, err := openOffline(ctx, dir)
		// A process that was told to stop exits within its own time limit. One that is not ready may be ending, or may
		// have failed and stay up.
		closing := st.Stopping && !st.Failing || !st.Ready && time.Now().Before(deadline)
		switch {
		case err == nil, errors.Is(err, errStarted) && waited && st.Ready: // whileInUse then asks again
			return db, err
		case !closing || !errors.Is(err, errStarted):
			return nil, refusal
		}
		if err := delay.Sleep(ctx, startEvery); err != nil {
			return nil, err
		}
	}
}

// liveStatus returns the status of the process that runs in dir. It is zero if none answers.
func liveStatus(ctx context.Context, dir string) server.Status {
	client, err := server.Dial(dir)
	if err != nil {
		return server.Status{}
	}
	defer client.Close()
	st, err := client.Status(ctx)
	if err != nil {
		return server.Status{}
	}
	return st
}
