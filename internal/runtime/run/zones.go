package run

import (
	"context"
	"maps"
	"slices"

	"github.com/hashicorp/go-hclog"

	"github.com/tridentd/tridentd/internal/base/cmdline"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/base/zones"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/pebblestate"
)

// zoneWatch warns when the rules of a time zone are not those with which the stored results were computed. A retraction
// evaluates join conditions and parses texts again, so it may then retract a different row from the one that was
// inserted.
//
// The name of a zone may come from the data, so the store records the zones that the process has loaded.
type zoneWatch struct {
	log   hclog.Logger
	db    func() (*pebblestate.DB, error)
	known int64 // zones.Count at the last check; -1 before the first
}

// newZoneWatch returns nil for a plan that recomputes no retraction.
func newZoneWatch(p *plan.Plan, db func() (*pebblestate.DB, error), log hclog.Logger) *zoneWatch {
	takesChanges := func(e *plan.Exchange) bool { return e.Process() != nil && e.Process().Changes != plan.NoChanges }
	if !slices.ContainsFunc(p.Exchanges, takesChanges) {
		return nil
	}
	return &zoneWatch{log: log, db: db, known: -1}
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
		if year, differ := zones.Rules(stored[name]).Differ(current[name]); differ {
			w.log.Warn("the rules of a time zone have changed; rows that were stored with the old rules may be retracted wrongly",
				"zone", name, "from_year", year, "remedy", zoneRemedy)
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

var zoneRemedy = phrase.Of("if current rows have times from that year on, and the zone is in a join condition or named "+
	"in a text that is parsed, rebuild the states after that step %s",
	cmdline.Migrate.With(cmdline.Rebuild.Placeholder("STATE")).By())
