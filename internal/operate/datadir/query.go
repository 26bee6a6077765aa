package datadir

import (
	"context"
	"slices"
	"sync"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/cmdline"
	"github.com/tridentd/tridentd/internal/base/staleness"
	"github.com/tridentd/tridentd/internal/change/decide"
	"github.com/tridentd/tridentd/internal/change/definition"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/query"
	"github.com/tridentd/tridentd/internal/server"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/state"
)

// Query writes the rows of a state or a stream whose keys begin with keys to w, as of the last committed txid. t needs only
// its Dir, unless the pipeline is stopped and is a cluster or the name is a stream's.
func Query(ctx context.Context, t *Target, name string, keys []string, w server.RowWriter) error {
	return askOrRead(ctx, t.Dir, forRows(w, func(c *server.Client, w server.RowWriter) error {
		return c.Query(ctx, name, keys, w)
	}), func(db *pebblestate.DB) error {
		t.warnIfEdited(ctx, db)
		gate := t.gate(ctx, db)
		read := func(db *pebblestate.DB) error {
			return withSnapshot(db, func(snap *pebblestate.Snapshot) error {
				table, err := gate.Table(snap, name)
				if err != nil {
					return err
				}
				table.WarnOfPauses(ctx, offlineReader(w))
				return table.Write(ctx, keys, w)
			})
		}
		isStream := slices.ContainsFunc(gate.Own().Streams(), func(s *plan.Stream) bool { return s.Schema.Name == name })
		if !isStream && !slices.Contains(db.Placement().States, name) {
			return read(db)
		}
		return t.withRows(ctx, db, read)
	})
}

// offlineReader returns the reader of a stopped pipeline, whose warnings go to w.
func offlineReader(w server.RowWriter) *staleness.Reader {
	return &staleness.Reader{Warn: func(text string) { query.Warn(w, text) }}
}

// States returns the schemas of the states in a data directory.
func States(ctx context.Context, dir string) (all []state.Schema, err error) {
	err = askOrRead(ctx, dir, func(c *server.Client) (began bool, err error) {
		all, err = c.States(ctx)
		return false, err
	}, func(db *pebblestate.DB) (err error) {
		all, err = definition.Schemas(db)
		return err
	})
	return all, err
}

// warnIfEdited says so if the store of a stopped pipeline holds the results of another version of it.
func (t *Target) warnIfEdited(ctx context.Context, db definition.Reader) {
	if t.Plan == nil || t.Plan.Declared == nil {
		return
	}
	facts, err := definition.Read(ctx, db)
	if err != nil { // the read reports a store that cannot be read
		return
	}
	if upgrades, _ := facts.NeedsUpgrade(t.Plan); upgrades {
		t.notef("warning: an earlier release has computed these rows, and the next start corrects some results; %s shows which",
			cmdline.Migrate.With(cmdline.DryRun))
	} else if differs, _ := facts.Differs(t.Plan); differs {
		t.notef("warning: the file differs from the version that computed these rows; %s shows how",
			cmdline.Migrate.With(cmdline.DryRun))
	}
}

// gate returns the query.ReadGate for a store which no process has checked against the pipeline.
func (t *Target) gate(ctx context.Context, db *pebblestate.DB) *query.ReadGate {
	return query.NewReadGate(t.Plan, query.ReadGateOptions{Refusal: t.refusal(ctx, db)})
}

// refusal returns query.ReadGateOptions.Refusal for a store.
func (t *Target) refusal(ctx context.Context, db *pebblestate.DB) func() error {
	return sync.OnceValue(func() error {
		facts, err := decide.Read(ctx, db, nil)
		if err == nil {
			_, err = decide.Unmigrated(facts, t.Plan, true)
		}
		return err
	})
}

// Ledger calls emit for the committed entries with txids in [from, to]. If to is 0, there is no upper bound.
func Ledger(ctx context.Context, dir string, from, to batch.Txid, emit func(server.LedgerEntry) error) error {
	return askOrRead(ctx, dir, func(c *server.Client) (began bool, err error) {
		err = c.Ledger(ctx, from, to, func(e server.LedgerEntry) error {
			began = true
			return emit(e)
		})
		return began, err
	}, func(db *pebblestate.DB) error {
		for e, err := range db.Store().Entries(ctx, from, to) {
			if err != nil {
				return err
			}
			if err := emit(server.LedgerEntryOf(&e)); err != nil {
				return err
			}
		}
		return nil
	})
}
