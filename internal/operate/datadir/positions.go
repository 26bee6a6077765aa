package datadir

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/cmdline"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/client/archive"
	"github.com/tridentd/tridentd/internal/client/receiver"
	"github.com/tridentd/tridentd/internal/runtime/exec"
	"github.com/tridentd/tridentd/internal/runtime/inbox"
	"github.com/tridentd/tridentd/internal/runtime/watermark"
	"github.com/tridentd/tridentd/internal/server"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/txstate"
)

// DefaultTimeout is a reasonable time to wait for the servers that an operation queries.
const DefaultTimeout = 10 * time.Second

// Head is the committed position of a pipeline.
type Head struct {
	Running   bool // a process holds the store
	PID       int  // of that process
	Txid      batch.Txid
	Epoch     batch.Epoch
	Positions []txstate.SavedPosition // in partition order; empty if the pipeline has never run

	// Status is that of the process, if one is running. Otherwise Saved has what the store holds for the databases whose
	// tables are replicated, by their names.
	Status server.Status
	Saved  map[string]receiver.Saved

	stored *watermark.Overview // nil unless the store was read directly
}

// ReadHead reads the head from the running process or the data directory. It is zero if the pipeline has never run.
// Only a stopped pipeline's head has the archived positions, whose files may have returned since it stopped.
func ReadHead(ctx context.Context, t *Target) (Head, error) {
	var s Head
	read := func(db *pebblestate.DB) error {
		snap, err := archive.LoadAll(ctx, db.Store())
		s = Head{Txid: snap.Txid, Epoch: snap.Epoch, Positions: snap.Positions}
		if err == nil {
			s.stored, err = storedTimes(ctx, t.Plan, db.Store(), &snap)
		}
		if err == nil && t.Plan.Connections() != nil {
			s.Saved, err = inbox.SavedBy(ctx, db)
		}
		return err
	}
	ask := func(c *server.Client) error {
		ps, err := c.Positions(ctx)
		if errors.Is(err, server.ErrNotFound) { // the process does not hold the store, or not yet
			db, err := openOffline(ctx, t.Dir)
			if err != nil {
				return err
			}
			defer db.Close() //nolint:errcheck // nothing was written
			return read(db)
		}
		if err != nil {
			return err
		}
		st, err := c.Status(ctx)
		s = Head{Running: true, PID: st.PID, Txid: ps.Txid, Epoch: ps.Epoch, Status: st}
		for i := range ps.Positions {
			s.Positions = append(s.Positions, ps.Positions[i].Saved())
		}
		return err
	}
	err := askOrRead(ctx, t.Dir, func(c *server.Client) (bool, error) { return false, ask(c) }, read)
	if cmdline.IsUsageError(err) { // there is no store
		return Head{}, nil
	}
	return s, err
}

// of returns the positions of one source. If all is set, that includes the marker that the source has been opened
// before.
func (s *Head) of(source string, all bool) []txstate.SavedPosition {
	var mine []txstate.SavedPosition
	for _, p := range s.Positions {
		if p.Source == source && (all || p.Topic != "") {
			mine = append(mine, p)
		}
	}
	return mine
}

// failures joins the errors of sources and partitions.
func failures(all []exec.Surveyed) error {
	var errs []error
	for i := range all {
		if all[i].Err != nil {
			errs = append(errs, all[i].Err)
			continue
		}
		for j := range all[i].Parts {
			if err := all[i].Parts[j].Err; err != nil {
				errs = append(errs, err)
			}
		}
	}
	return few(errs)
}

// shownErrors is the number of errors that few lists.
const shownErrors = 5

// few joins the first errors and counts the others.
func few(errs []error) error {
	if n := len(errs) - shownErrors; n > 0 {
		errs = append(errs[:shownErrors:shownErrors], fmt.Errorf("and %d more", n))
	}
	return errors.Join(errs...)
}

// WithTimeout limits the time for queries to servers. The cause of its expiry names the limit.
func WithTimeout(ctx context.Context, limit time.Duration) (context.Context, context.CancelFunc) {
	return context.WithTimeoutCause(ctx, limit, phrase.Errorf("no answer within %s (%s)", limit, cmdline.Timeout))
}
