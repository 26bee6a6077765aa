package admin

import (
	"context"
	"errors"
	"fmt"

	"github.com/tridentd/tridentd/internal/usage"
	"github.com/tridentd/tridentd/pebblestate"
)

// Reading calls f after updating the data directory from the pipeline's journal. With a journal, the data directory is
// only a copy, which may be stale or missing. Without one, or while the pipeline runs there, Reading just calls f.
func (t *Target) Reading(ctx context.Context, f func() error) error {
	return t.journaled(ctx, false, f)
}

// Changing is like Reading, but holds the journal's lock, and writes the data directory to the journal if f succeeds.
func (t *Target) Changing(ctx context.Context, f func() error) error {
	return t.journaled(ctx, true, f)
}

func (t *Target) journaled(ctx context.Context, write bool, f func() error) (err error) {
	if t.Plan.Journal == nil || t.Live != nil || running(t.Dir) {
		return f()
	}
	j, err := t.Plan.Journal.Open(quiet())
	if err != nil {
		return usage.Wrap(err)
	}
	defer func() { err = errors.Join(err, j.Close(ctx)) }()
	if write {
		if _, err := j.Acquire(ctx, false); err != nil {
			return err
		}
	}
	o := pebblestate.Options{Dir: t.Dir, Pipeline: t.Plan.Name, Journal: j}
	if err := pebblestate.Pull(ctx, o); err != nil {
		return err
	}
	if err := f(); err != nil || !write || !pebblestate.Exists(t.Dir) {
		return err
	}
	if err := pebblestate.Push(ctx, o); err != nil {
		return fmt.Errorf("the change may not have reached %s, which is authoritative: move %s away, "+
			"check whether the change was applied, and repeat it if not: %w", j.Name(), t.Dir, err)
	}
	return nil
}
