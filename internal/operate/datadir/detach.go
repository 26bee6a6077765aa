package datadir

import (
	"context"
	"errors"
	"fmt"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/client/receiver"
	"github.com/tridentd/tridentd/internal/runtime/inbox"
	"github.com/tridentd/tridentd/pebblestate"
)

// Detach removes what a stopped pipeline has created in the databases that it reads, and notifies of each thing. The
// stored rows stay. A later run copies all tables again.
//
// It works on a full disk, because the database's disk fills up next: it writes to the store only afterwards.
func Detach(ctx context.Context, t *Target) error {
	detached, failure := t.detachServers(ctx)
	if len(detached) == 0 {
		return failure
	}
	err := t.change(ctx, func(db *pebblestate.DB) error {
		for _, name := range detached {
			if err := inbox.Forget(ctx, db, name); err != nil {
				return err
			}
		}
		return nil
	})
	if batch.CodeOf(err) == batch.CodeStoreFull {
		t.notef(unrecordedDetach)
		return failure
	}
	return errors.Join(failure, err)
}

const unrecordedDetach = "the store cannot be written now, so the next run will report that the slot is missing, " +
	"and will need a resync"

// DetachJournaled calls Detach within Changing. If the disk has no room for the journal's latest writes, it goes by what
// the directory has. A slot that has advanced since is then left, with the statements that remove it.
func DetachJournaled(ctx context.Context, t *Target) error {
	began := false
	err := t.Changing(ctx, func() error {
		began = true
		return Detach(ctx, t)
	})
	if began || batch.CodeOf(err) != batch.CodeStoreFull {
		return err
	}
	if _, err = t.detachServers(ctx); err == nil {
		t.notef(unrecordedDetach)
	}
	return err
}

// detachServers detaches the servers without writing to the store. It returns their names, up to the first failure.
func (t *Target) detachServers(ctx context.Context) (detached []string, _ error) {
	t.takeStoredImport(ctx)
	connections := t.Plan.Connections()
	if len(connections) == 0 {
		return nil, errNoReplication
	}
	if err := t.refuseRunning(ctx); err != nil {
		return nil, err
	}
	if err := requireStore(ctx, t.Dir); err != nil {
		return nil, err
	}
	db, err := pebblestate.Open(ctx, pebblestate.Options{Dir: t.Dir, Pipeline: t.Plan.Name, ReadOnly: true})
	if err != nil {
		return nil, err
	}
	defer db.Close() //nolint:errcheck // nothing was written
	saved, err := inbox.SavedBy(ctx, db)
	if err != nil {
		return nil, err
	}
	env := receiver.Env{Pipeline: t.Plan.Name, Logger: quiet().Logger}
	for _, c := range connections {
		server := c.Server
		report, err := server.Detach(ctx, env, saved[server.Name()])
		for _, line := range report {
			t.notef("%s", line)
		}
		if err != nil {
			return detached, fmt.Errorf("%s: %w", server.Name(), err)
		}
		detached = append(detached, server.Name())
	}
	return detached, nil
}
