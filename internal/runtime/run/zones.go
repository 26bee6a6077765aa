package run

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/hashicorp/go-hclog"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/cmdline"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/base/zones"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/pebblestate"
)

// zoneWatch stops a run if the rules of a time zone are not those with which the stored results were computed. A
// retraction evaluates join conditions and parses texts again, so it may then retract a different row from the one that
// was inserted.
//
// The name of a zone may come from the data, so the store records the zones that the process has loaded.
type zoneWatch struct {
	log   hclog.Logger
	db    func() (*pebblestate.DB, error)
	known int64 // zones.Count at the last check; -1 before the first
	// stops is false if no result depends on the old rules, or if the user accepts the new ones. They are then recorded.
	stops bool
}

// newZoneWatch returns nil for a plan that recomputes no retraction.
func newZoneWatch(p *plan.Plan, accepts bool, db func() (*pebblestate.DB, error), log hclog.Logger) *zoneWatch {
	takesChanges := func(e *plan.Exchange) bool { return e.Process() != nil && e.Process().Changes != plan.NoChanges }
	if !slices.ContainsFunc(p.Exchanges, takesChanges) {
		return nil
	}
	return &zoneWatch{log: log, db: db, known: -1, stops: p.RetractsByZoneRules && !accepts}
}

// check compares and records the rules. After its first call it is cheap, unless another zone has been loaded.
func (w *zoneWatch) check(ctx context.Context) error {
	count := zones.Count()
	if w == nil || count == w.known {
		return nil
	}
	db, err := w.db()
	if err != nil {
		return err
	}
	stored, err := db.ZoneRules(ctx)
	if err != nil {
		return err
	}
	current := maps.Clone(stored)
	for _, name := range zones.Loaded() {
		current[name] = nil
	}
	for _, name := range slices.Sorted(maps.Keys(current)) {
		z, err := zones.Load(name)
		if err != nil {
			w.log.Warn("a time zone that the pipeline has used is unknown on this machine", "zone", name, "remedy", "update the machine's time zone database")
			continue
		}
		current[name] = zones.RulesOf(z)
		year, differ := zones.Rules(stored[name]).Differ(current[name])
		if differ && w.stops {
			return changedZoneError(name, year)
		}
		if differ {
			w.log.Info("the rules of a time zone have changed, and apply to new records", "zone", name, "from_year", year)
		}
	}
	if !maps.EqualFunc(stored, current, slices.Equal) {
		if err := db.SetZoneRules(ctx, current); err != nil {
			return err
		}
	}
	w.known = count
	return nil
}

func changedZoneError(name string, year int) error {
	cause := fmt.Errorf("the rules of the time zone %s have changed from %d on, so a row that was stored with the old "+
		"rules may be retracted wrongly", name, year)
	remedy := phrase.Of("if current rows have times from that year on, and the zone is in a join condition or named in a "+
		"text that is parsed, rebuild the results after that step %s; in any case, then %s",
		cmdline.Migrate.With(cmdline.Rebuild.Placeholder("NAME")).By(), cmdline.Run.With(cmdline.AcceptZoneRules).Run())
	return phrase.NewError(batch.Permanent, batch.CodeConfiguration, "open", cause, remedy)
}
