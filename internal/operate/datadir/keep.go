package datadir

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/tridentd/tridentd/internal/runtime/deliver"
	"github.com/tridentd/tridentd/internal/runtime/exec"
	"github.com/tridentd/tridentd/pebblestate"
)

// KeepOutput calls exec.KeepOutput for a stopped pipeline. It sets o.Gathered and o.Now.
func KeepOutput(ctx context.Context, t *Target, o exec.KeepOptions) (k deliver.Keeping, err error) {
	if err := t.refuseRunning(ctx); err != nil {
		return k, err
	}
	stored, err := openOffline(ctx, t.Dir)
	if err != nil {
		return k, err
	}
	closeStored := sync.OnceValue(stored.Close)
	defer closeStored() //nolint:errcheck // nothing was written
	o.Now = time.Now
	// A cluster's rows are gathered in a copy, and every write goes through the journal. The data directory therefore
	// stays a copy of the journal, even if the process is killed.
	err = t.withRows(ctx, stored, func(whole *pebblestate.DB) error {
		if whole != stored {
			o.Gathered = whole
		}
		if err := closeStored(); err != nil {
			return err
		}
		db, err := pebblestate.Open(ctx, t.bounded(pebblestate.Options{Dir: t.Dir, Pipeline: t.Plan.Name, Journal: t.journal}))
		if err != nil {
			return err
		}
		k, err = exec.KeepOutput(ctx, t.Plan, db, o)
		return errors.Join(err, db.Close())
	})
	return k, err
}
