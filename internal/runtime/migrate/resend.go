package migrate

import (
	"context"
	"fmt"
	"iter"

	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/compute"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/state"
)

// Resend describes the refill of an operator's state whose keys all get a timer at plan.WakeAtOnce.
type Resend struct {
	Deletes bool // the keys and values that the state has had count too
	// Merge returns the value of a key, given the old and the new one. Either can be nil.
	Merge func(was, is []byte) ([]byte, error)
}

// load replaces the rows of a state in db by their merge with those in from, and adds the timers.
func (r Resend) load(ctx context.Context, db, from *pebblestate.DB, s state.Schema) error {
	was, err := db.Snapshot()
	if err != nil {
		return err
	}
	defer was.Close() //nolint:errcheck // it only reads
	is, err := from.Snapshot()
	if err != nil {
		return err
	}
	defer is.Close() //nolint:errcheck // it only reads
	if _, err := db.Load(ctx, s, r.merged(ctx, was, is, s.Name)); err != nil {
		return fmt.Errorf("state %s: %w", s.Name, err)
	}
	return wakeAtOnce(ctx, db, s.Name)
}

// merged yields the new keys of a state, and then those that only the old one has.
func (r Resend) merged(ctx context.Context, was, is *pebblestate.Snapshot, name string) iter.Seq2[pebblestate.Row, error] {
	return func(yield func(pebblestate.Row, error) bool) {
		for row, err := range is.Scan(ctx, name, nil, nil) {
			var old []byte
			if err == nil && r.Deletes {
				old, _, err = was.Get(ctx, name, row.Key)
			}
			if err == nil {
				row.Value, err = r.Merge(old, row.Value)
			}
			if !yield(row, err) {
				return
			}
		}
		if !r.Deletes {
			return
		}
		for row, err := range was.Scan(ctx, name, nil, nil) {
			stays := false
			if err == nil {
				_, stays, err = is.Get(ctx, name, row.Key)
			}
			if stays {
				continue
			}
			if err == nil {
				row.Value, err = r.Merge(row.Value, nil)
			}
			if !yield(row, err) {
				return
			}
		}
	}
}

// wakeAtOnce adds a timer for each key of a state that has none.
func wakeAtOnce(ctx context.Context, db *pebblestate.DB, name string) error {
	snap, err := db.Snapshot()
	if err != nil {
		return err
	}
	defer snap.Close() //nolint:errcheck // it only reads
	_, err = db.Load(ctx, compute.TimersSchema(), func(yield func(pebblestate.Row, error) bool) {
		for row, err := range snap.Scan(ctx, compute.TimersState, nil, nil) {
			if !yield(row, err) {
				return
			}
		}
		for row, err := range snap.Scan(ctx, name, nil, nil) {
			if !yield(pebblestate.Row{Key: compute.TimerKey(name, plan.WakeAtOnce, row.Key), Value: []byte{}}, err) {
				return
			}
		}
	})
	return err
}
