package datadir

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/tridentd/tridentd/internal/base/cmdline"
	"github.com/tridentd/tridentd/internal/base/delay"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/server"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/txstate"
)

// standbyPatience bounds the wait for a standby to catch up with the journal.
const standbyPatience = time.Minute

// Reading calls f after updating the data directory from the pipeline's journal. With a journal, the data directory is
// only a copy, which may be stale or missing. Without one, or while the leader runs there, Reading just calls f. If a
// standby runs there, Reading first waits until it has every batch that was committed before the call.
func (t *Target) Reading(ctx context.Context, f func() error) error {
	return t.journaled(ctx, reading, t.importing(ctx, f))
}

// Changing is like Reading, but holds the journal's lock, and writes the data directory to the journal if f succeeds.
// It refuses a directory in which a standby runs, and a copy of a deleted journal that the user has not chosen.
func (t *Target) Changing(ctx context.Context, f func() error) error {
	return t.journaled(ctx, changing, t.importing(ctx, f))
}

// Restoring is like Changing for an f that replaces the store, so it also accepts any copy of a deleted journal.
func (t *Target) Restoring(ctx context.Context, f func() error) error {
	return t.journaled(ctx, restoring, f)
}

// access says what an operation does with the store.
type access int

const (
	reading access = iota
	changing
	restoring
)

func (t *Target) journaled(ctx context.Context, a access, f func() error) (err error) {
	if t.Plan.Journal == nil || t.Live != nil {
		return f()
	}
	write := a != reading
	st, err := statusIn(ctx, t.Dir)
	running := err == nil && !st.Held
	standby := running && st.Role == "standby"
	switch {
	case running && !standby:
		return f()
	case standby && write && st.Cluster != nil:
		return cmdline.UsageErrorf("worker %s is using %s: stop all workers first", st.Cluster.Worker, t.Dir)
	case standby && write:
		return cmdline.UsageErrorf("a standby is using %s: stop all replicas of the pipeline first", t.Dir)
	}
	j, err := t.Plan.Journal.Open(quiet())
	if err != nil {
		return cmdline.UsageError(err)
	}
	defer func() { err = errors.Join(err, j.Close(ctx)) }()
	if standby {
		if err := awaitStandby(ctx, t.Dir, j); err != nil {
			return err
		}
		return f()
	}
	if write {
		if _, err := j.Acquire(ctx, false); err != nil {
			return err
		}
	}
	o := t.bounded(pebblestate.Options{Dir: t.Dir, Pipeline: t.Plan.Name, Journal: j})
	if err := pebblestate.Pull(ctx, o); err != nil {
		return err
	}
	if a == changing && pebblestate.Exists(t.Dir) {
		if err := pebblestate.CheckSeed(ctx, o); err != nil {
			return err
		}
	}
	if a == changing {
		t.journal = j
		defer func() { t.journal = nil }()
	}
	err = f()
	if _, wrote := errors.AsType[failedAfterWrites](err); err != nil && !wrote || !write || !pebblestate.Exists(t.Dir) {
		return err
	}
	if perr := pebblestate.Push(ctx, o); perr != nil {
		return fmt.Errorf("the change may not have reached %s, which is authoritative: move %s away, "+
			"check whether the change was applied, and repeat it if not: %w", j.Name(), t.Dir, errors.Join(err, perr))
	}
	return err
}

// failedAfterWrites is the error of an operation that may have written to the store without changing any result, for
// example by raising the epoch. Changing passes those writes on, or the directory would no longer be a copy.
type failedAfterWrites struct{ error }

func (e failedAfterWrites) Unwrap() error { return e.error }

func afterWrites(err error) error {
	if err == nil {
		return nil
	}
	return failedAfterWrites{err}
}

// statusIn returns the status of the process that answers on the control socket of dir.
func statusIn(ctx context.Context, dir string) (server.Status, error) {
	client, err := server.Dial(dir)
	if err != nil {
		return server.Status{}, err
	}
	defer client.Close()
	return client.Status(ctx)
}

// awaitStandby waits until the standby in dir has reached the txid at which the journal ends now.
func awaitStandby(ctx context.Context, dir string, j txstate.Journal) error {
	var head txstate.JournalHead
	if err := j.Read(ctx, func(v txstate.JournalView) error { head = v.Head(); return nil }); err != nil {
		return err
	}
	for deadline := time.Now().Add(standbyPatience); ; {
		st, err := statusIn(ctx, dir)
		switch {
		case err != nil: // the standby has stopped, or is reloading
		case st.Committed >= head.End.Txid:
			return nil
		case st.Failing && st.LastError != nil:
			err = errors.New(st.LastError.Message)
		case time.Now().After(deadline):
			err = fmt.Errorf("it is at txid %d after %s", st.Committed, standbyPatience)
		}
		if err != nil {
			return phrase.Errorf("the process in %s has not reached txid %d; retry, or use another %s: %w",
				dir, head.End.Txid, cmdline.Data, err)
		}
		if err := delay.Sleep(ctx, startEvery); err != nil {
			return err
		}
	}
}
