package run

import (
	"strings"
	"testing"

	"github.com/hashicorp/go-hclog"

	"github.com/tridentd/tridentd/internal/base/timefmt"
	"github.com/tridentd/tridentd/internal/base/zones"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/pebblestate"
)

func TestAcceptedZoneRulesAreReportedOnce(t *testing.T) {
	const zone = "Asia/Almaty"
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	db, err := pebblestate.Open(t.Context(), pebblestate.Options{Dir: t.TempDir(), Pipeline: "p", Shards: 4, CreateIfMissing: true})
	must(err)
	defer db.Close()
	var log strings.Builder
	start := func() *zoneWatch {
		p := &plan.Plan{Computation: plan.Computation{Exchanges: []*plan.Exchange{{Kind: &plan.Process{Changes: plan.Consolidated}}}}}
		p.RetractsByZoneRules = true
		w := newZoneWatch(p, true, func() (*pebblestate.DB, error) { return db, nil }, hclog.New(&hclog.LoggerOptions{Output: &log}))
		must(w.check(t.Context()))
		return w
	}
	w := start()
	_, err = timefmt.LoadZone(zone) // as a text with that name does
	must(err)
	must(w.check(t.Context()))
	rules, err := db.ZoneRules(t.Context())
	must(err)
	start()
	if rules[zone] == nil || log.Len() > 0 {
		t.Fatalf("the store has the rules %v, and the log says: %s", rules[zone], &log)
	}

	rules[zone][2024-zones.FirstYear]++
	must(db.SetZoneRules(t.Context(), rules))
	start()
	start()
	if n := strings.Count(log.String(), "zone="+zone+" from_year=2024"); n != 1 {
		t.Errorf("%d reports, want 1: %s", n, &log)
	}
}
