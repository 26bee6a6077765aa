package migrate

import (
	"context"
	"encoding/json"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/change/decide"
	"github.com/tridentd/tridentd/internal/change/definition"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/state"
	"github.com/tridentd/tridentd/txstate"
)

// Deployment is what a start compares its pipeline with: a store without its rows and its ledger. Users keep its JSON
// in their repositories, so later releases must read it.
type Deployment struct {
	Pipeline   string            `json:"pipeline"`
	Semantics  txstate.Semantics `json:"semantics"`
	Plan       uint64            `json:"plan,string"`
	Definition json.RawMessage   `json:"definition"`
	// Schemas includes those of the states that have been removed, but not dropped.
	Schemas []state.Schema `json:"schemas"`
}

// Deploy returns the deployment after a start of p, or the error with which that start would refuse the previous
// deployment, which is nil for the first one. It works in the empty store db, and contacts no source or sink. It calls
// warn with each loss and each warning of the start's migration.
func Deploy(
	ctx context.Context, db *pebblestate.DB, previous *Deployment, p *plan.Plan, warn func(text string),
) (*Deployment, error) {
	if previous != nil {
		stored := pebblestate.Plan{Sum: previous.Plan, Definition: previous.Definition}
		err := applyWithoutRows(ctx, db, Edits{Plan: stored, Filled: previous.Schemas}, previous.Semantics)
		if err == nil {
			err = migrateWithoutRows(ctx, db, p, previous.Semantics, warn)
		}
		if err != nil {
			return nil, err
		}
	}
	log := hclog.NewNullLogger()
	p, err := definition.PlanOn(ctx, db, p, log)
	if err != nil {
		return nil, err
	}
	_, last := db.Ledger()
	never := func() time.Time { return time.Time{} }
	changed, err := definition.Adopt(ctx, db, definition.Adoption{
		Plan: p, Sum: p.Sum(), Txid: last, Logger: log, Now: never,
		Delivers: previous != nil, // the first deployment may describe a pipeline that has long been running
	})
	if err != nil {
		return nil, err
	}
	kept, errSchemas := definition.Schemas(db)
	stored, _, errPlan := db.Plan(ctx)

	schemas := slices.Concat(changed, kept)
	schemas = slices.DeleteFunc(schemas, func(s state.Schema) bool { return plan.IsEngineState(s.Name) })
	slices.SortStableFunc(schemas, func(a, b state.Schema) int { return strings.Compare(a.Name, b.Name) })
	return &Deployment{
		Pipeline: p.Name, Semantics: txstate.CurrentSemantics, Plan: stored.Sum, Definition: stored.Definition,
		Schemas: slices.CompactFunc(schemas, func(a, b state.Schema) bool { return a.Name == b.Name }),
	}, errors.Join(errSchemas, errPlan)
}

// migrateWithoutRows decides as a start does, and applies its migration to a store whose states are empty.
func migrateWithoutRows(
	ctx context.Context, db *pebblestate.DB, p *plan.Plan, semantics txstate.Semantics, warn func(text string),
) error {
	facts, err := decide.Read(ctx, db, nil)
	if err != nil {
		return err
	}
	if start, err := decide.AtStart(facts, p, false); err != nil || !start.Migrates {
		return err
	}
	d, err := decide.ForRun(facts, p, decide.Request{Automatic: p.AutoMigration})
	if err != nil {
		return err
	}
	result := resultOf(d)
	for _, text := range result.Notices() {
		warn(text)
	}
	m := migration{Target: &Target{Plan: d.Change.Plan}, db: db}
	return applyWithoutRows(ctx, db, m.edits(&resolution{Decision: *d}), semantics)
}

// applyWithoutRows commits the definition and the schemas of some edits.
func applyWithoutRows(ctx context.Context, db *pebblestate.DB, e Edits, semantics txstate.Semantics) error {
	_, last := db.Ledger()
	attempt := batch.Attempt{Epoch: batch.Epoch(last + 1), N: 1}
	if err := db.Store().Claim(ctx, attempt.Epoch); err != nil {
		return err
	}
	return db.Migrate(ctx, pebblestate.Migration{
		Entry: txstate.Entry{Txid: last + 1, Attempt: attempt, Reset: true, Plan: e.Plan.Sum, Semantics: semantics},
		Plan:  e.Plan, Drop: e.Drop, Rename: e.Rename, Schemas: e.Schemas,
		Filled: e.Filled, Fill: func(pebblestate.PutWrite) error { return nil },
	})
}
