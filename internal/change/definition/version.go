package definition

import (
	"context"
	"maps"
	"reflect"
	"slices"

	"github.com/hashicorp/go-hclog"

	"github.com/tridentd/tridentd/internal/change/plandiff"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/pebblestate"
)

// Version is the version of a pipeline with which a snapshot is read.
type Version struct {
	// Plan has computed the snapshot, except for the states in Mismatches. It is nil if the reader has no pipeline.
	Plan       *plan.Plan
	Mismatches map[string]plandiff.Mismatch
	// Stored is the snapshot's definition. It is nil if Plan describes all states, or if the snapshot has none.
	Stored *plan.Definition
}

// VersionAt returns the version for a reader who has the pipeline own, which may be nil. If another version has computed
// the snapshot, VersionAt compiles that from its stored statements. Where that is impossible, it returns own with the
// states that differ.
func VersionAt(ctx context.Context, snap *pebblestate.Snapshot, own *plan.Plan) (Version, error) {
	sum, encoded, err := pebblestate.PlanOf(snap)
	if err != nil || encoded == nil {
		return Version{Plan: own}, err
	}
	shared, err := RecordedAt(snap)
	if err != nil {
		return Version{}, err
	}
	mayBeStored := own != nil && own.Following.Retype == nil && shared.Upgraded != 0
	if mayBeStored && own.Sum() == sum && hasTypesOf(encoded, own) {
		return Version{Plan: own}, nil
	}
	was := copyOf(shared)
	if own == nil {
		return Version{Stored: &was}, nil
	}
	db := &pinned{Reader: pebblestate.StoreOf(snap), plan: pebblestate.Plan{Sum: sum, Definition: encoded}, shared: shared, was: was}
	own = db.withTypes(own)
	mismatches := db.mismatches(ctx, own)
	if incomplete := db.incomplete(ctx, own); len(incomplete) > 0 {
		for name, m := range mismatches { // order: the states are independent
			incomplete[name] = max(incomplete[name], m)
		}
		return Version{Plan: own, Mismatches: incomplete, Stored: &was}, nil
	}
	if len(mismatches) == 0 {
		return Version{Plan: own}, nil
	}
	if stored := db.compile(ctx, own); stored != nil {
		return Version{Plan: stored}, nil
	}
	return Version{Plan: own, Mismatches: mismatches, Stored: &was}, nil
}

// CompileScript compiles the statements of another version of p, with the settings and options of p.
func CompileScript(p *plan.Plan, script plan.Script) (*plan.Plan, error) {
	other, err := p.Versions.Compile(script)
	if err != nil {
		return nil, err
	}
	other.Name = p.Name
	other.RunSettings = p.RunSettings
	return other, nil
}

// pinned is a Reader that always returns the definition of one snapshot, even if the store has replaced it since.
type pinned struct {
	Reader
	plan   pebblestate.Plan
	shared *plan.Definition // decoded from plan
	was    plan.Definition  // a copy of shared
}

func (db *pinned) Plan(context.Context) (pebblestate.Plan, bool, error) { return db.plan, true, nil }

// withTypes returns p with the store's adopted types and imported views. If p does not compile with them, withTypes
// returns p unchanged, and the affected states are later reported as mismatches.
func (db *pinned) withTypes(p *plan.Plan) *plan.Plan {
	if p.Following.Retype == nil {
		return p
	}
	adopted := adoptionsOf(db.shared, p)
	sameKeys := reflect.DeepEqual(p.Definition.KeptKeys, db.was.KeptKeys)
	if sameKeys && slices.Equal(p.Definition.Adopted, adopted) && p.Import().Equal(db.was.Import) {
		return p
	}
	typed, err := p.WithStored(&db.was, adopted)
	if err != nil {
		return p
	}
	return typed
}

// mismatches compares p with the stored definition.
func (db *pinned) mismatches(ctx context.Context, p *plan.Plan) map[string]plandiff.Mismatch {
	if p.Sum() == db.plan.Sum && hasTypesOf(db.plan.Definition, p) {
		return nil
	}
	migrates := false
	if p.Migration != nil {
		_, applied := db.was.Migrations[p.Migration.Name]
		migrates = !applied
	}
	all := plandiff.Mismatches(db.was, Of(p), migrates)
	if len(all) == 0 {
		return nil
	}
	// The mismatches may be caused only by stored plans that the store keeps. Checking that requires
	// compiling the pipeline again.
	f, err := Read(ctx, db)
	if err != nil { // a run reports such errors; a reader only loses access to more states
		return all
	}
	continuing, err := f.Continuing(p, hclog.NewNullLogger())
	if err != nil {
		return all
	}
	if continuing.Sum() == db.plan.Sum {
		return nil
	}
	c, err := f.ChangeTo(continuing)
	if err != nil {
		return all
	}
	all = plandiff.Mismatches(c.Was, c.Is, migrates)
	maps.DeleteFunc(all, func(name string, _ plandiff.Mismatch) bool { return c.awaitsOnlyUpgrade(name) })
	return all
}

// incomplete returns a mismatch for each view that an earlier release may have left without some rows.
func (db *pinned) incomplete(ctx context.Context, p *plan.Plan) map[string]plandiff.Mismatch {
	if !p.InSQL || db.shared.Upgraded != 0 {
		return nil
	}
	f, err := Read(ctx, db)
	if err != nil { // the read that follows reports it
		return nil
	}
	findings, _ := f.Findings(p) // only a run can examine the slots of a cluster
	all := map[string]plandiff.Mismatch{}
	for _, found := range findings {
		for _, name := range found.Incomplete {
			all[name] = plandiff.NotComputed
		}
	}
	return all
}

// compile returns the stored version, or nil if the options and functions of own do not reproduce it.
func (db *pinned) compile(ctx context.Context, own *plan.Plan) *plan.Plan {
	lacksScript := db.was.Script == nil && db.was.Import == nil // a file that follows views may have only settings
	if own.Versions.Compile == nil || lacksScript {
		return nil
	}
	p, err := CompileScript(own, db.was.Script)
	if err != nil {
		return nil
	}
	p = db.withTypes(p)
	// Other options of a source, such as another topic, do not change what the stored statements make of the stored rows.
	for m := range maps.Values(db.mismatches(ctx, p)) { // order: any one decides
		if m != plandiff.AsStored {
			return nil
		}
	}
	return p
}
