package run

import (
	"cmp"
	"context"
	"fmt"
	"path/filepath"
	"time"

	"github.com/tridentd/tridentd/internal/base/names"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/upgrade/convert"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/savepoint"
)

// convertStore converts the rows that an earlier release has stored for p, if there are any. It first creates a
// savepoint that the earlier release can restore. The master of a cluster takes the rows back from the slots, and distributes
// them again when it opens its executor.
func (t *term) convertStore(ctx context.Context, db *pebblestate.DB, p *plan.Plan) error {
	s := t.s
	c, err := convert.Prepare(db, p, nil)
	if err != nil || !c.Needed() {
		return err
	}
	if _, err := Compare(ctx, db, s.Plan()); err != nil { // a run that is refused leaves the store as it is
		return err
	}
	if s.member != nil && c.HasRows() {
		s.log.Info("the rows of the slots are gathered for their conversion")
		if err := s.member.Gather(ctx, db); err != nil {
			return err
		}
	}
	if _, last := db.Ledger(); last > 0 {
		info, err := saveBeforeConversion(ctx, db, &s.cfg)
		if err != nil {
			return fmt.Errorf("creating the savepoint before the conversion of the store: %w", err)
		}
		s.log.Info("the store is converted to a format that earlier releases cannot open; to go back, restore this savepoint",
			"savepoint", info.Name, "txid", uint64(info.Txid))
	}
	return c.Run(ctx, s.log)
}

func saveBeforeConversion(ctx context.Context, db *pebblestate.DB, cfg *Config) (savepoint.Info, error) {
	dir, err := filepath.Abs(cfg.Dir)
	if err != nil {
		return savepoint.Info{}, err
	}
	savepoint.SweepCopies(dir) // remove what a killed attempt has left
	place, err := savepoint.Open(ctx, cmp.Or(cfg.Plan.Savepoints.To, filepath.Join(filepath.Dir(dir), names.Savepoints)), cfg.Plan.Name)
	if err != nil {
		return savepoint.Info{}, err
	}
	defer place.Close() //nolint:errcheck // every write has been acknowledged
	return place.BeforeMigration(ctx, db, dir, time.Now())
}
