package definition

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/aggcell"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/base/remedy"
	"github.com/tridentd/tridentd/internal/change/changeplan"
	"github.com/tridentd/tridentd/internal/change/fillplan"
	"github.com/tridentd/tridentd/internal/change/plandiff"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/compute"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/state"
	"github.com/tridentd/tridentd/txstate"
)

// Of returns the definition of a plan, without the engine's own states. It lists every copy (plan.Copy), so that it does
// not depend on which are kept.
func Of(p *plan.Plan) plan.Definition {
	schemas := slices.DeleteFunc(compute.SchemasOf(p), func(s state.Schema) bool { return plan.IsEngineState(s.Name) })
	producers := map[string][]string{}
	for _, c := range p.Copies {
		if !c.Kept {
			schemas = append(schemas, c.Schema)
		}
		if c.Needed == "" {
			producers[c.Schema.Name] = c.Producers
		}
	}
	d := p.Define(schemas)
	d.Logical, d.Producers = p.Logical, producers
	d.Replicas = plan.ReplicasOf(p)
	d.KeptDefaults = p.Choices.KeptDefaults
	d.PresumedColumns = p.Choices.PresumedColumns
	markPartitionColumns(&d, p)
	if !p.InSQL {
		markComplete(&d, p)
		markSinksOfOperators(&d, p)
		d.KeyedTables = keyedTables(p)
	}
	cells := cellsOf(p)
	for i := range d.States {
		d.States[i].Cells = cells[d.States[i].Schema.Name]
	}
	return d
}

// cellsOf returns the kinds of the cells of each state for which they are known.
func cellsOf(p *plan.Plan) map[string][]byte {
	cells := map[string][]byte{}
	for _, e := range slices.Backward(p.Exchanges) {
		if rows := e.Rows(); rows != nil && rows.Zero != nil && !aggcell.HasCombine(rows.Schema.Values) {
			cells[rows.Schema.Name] = aggcell.Kinds(rows.Zero())
		}
	}
	return cells
}

// Defines reports whether a stored definition is that of p. Older builds did not store the kinds of cells, or the
// optional settings, gave sinks no failure states, and did not hide the open windows of operators.
func Defines(encoded []byte, p *plan.Plan) bool {
	was, err := Decode(encoded)
	if err != nil {
		return false
	}
	d := Of(p)
	if !plandiff.KeepsTypes(&was, &d) {
		return false
	}
	d.Types = was.Types
	d.Logical = was.Logical
	d.Producers = was.Producers
	d.History = was.History
	d.Holders = was.Holders
	d.TimeZone = was.TimeZone
	d.UnicodeCase = was.UnicodeCase
	d.Collation = was.Collation
	d.SinkForms = was.SinkForms
	d.KeptDefaults = was.KeptDefaults
	d.PresumedColumns = was.PresumedColumns
	d.ShadowedColumns = was.ShadowedColumns
	d.KeyedTables = was.KeyedTables
	if was.RecordVersions == nil {
		d.RecordVersions = nil
	}
	d.Script = was.Script
	d.Adopted = was.Adopted
	d.Import = was.Import
	d.KeptKeys = was.KeptKeys
	for i, source := range d.Sources {
		old := sourceIn(&was, source.Name)
		isNew := func(s plan.Setting) bool { return old.Setting(s.Name) == "" && plandiff.MayOmit(&was, s) }
		d.Sources[i].Settings = slices.DeleteFunc(slices.Clone(source.Settings), isNew)
	}
	for i := range d.States {
		if old := was.State(d.States[i].Schema.Name); old != nil && old.Settings == nil {
			d.States[i].Settings = nil
			d.States[i].Sinks = nil
			d.States[i].Unnamed = plan.UnnamedJoin{}
		}
	}
	showOpenWindows(&d, &was)
	was.States = withoutFailures(&was)
	d.States = withoutFailures(&d)
	d.Roles = was.Roles
	encoded = PlanFor(0, was).Definition
	if bytes.Equal(encoded, PlanFor(0, d).Definition) {
		return true
	}
	for i := range d.States {
		d.States[i].Cells = nil
	}
	return bytes.Equal(encoded, PlanFor(0, d).Definition)
}

// showOpenWindows makes the operators of d show their open windows if they did so in was.
func showOpenWindows(d, was *plan.Definition) {
	isNewSlides := func(name string) bool { return d.Roles.Is(name, plan.RoleSlides) && was.State(name) == nil }
	d.States = slices.DeleteFunc(d.States, func(s plan.StateDefinition) bool { return isNewSlides(s.Schema.Name) })
	for i := range d.States {
		s := &d.States[i]
		s.Joins = slices.DeleteFunc(slices.Clone(s.Joins), isNewSlides)
		if old := was.State(s.Schema.Name); old != nil && d.Roles.IsOperator(s.Schema.Name) {
			s.HidesOpen = s.HidesOpen && old.HidesOpen
		}
	}
}

func undecodable(sum uint64, err error) error {
	return batch.NewError(batch.Permanent, batch.CodeStoreDamaged, "open", fmt.Errorf("the stored definition of plan %016x: %w", sum, err),
		"restore a savepoint")
}

// PlanFor encodes a definition for the store, under the hash of its plan.
func PlanFor(sum uint64, d plan.Definition) pebblestate.Plan {
	b, err := marshal(d)
	if err != nil {
		panic(err) // a Definition holds only strings and numbers
	}
	return pebblestate.Plan{Sum: sum, Definition: b}
}

// Adoption describes the run that adopts a plan.
type Adoption struct {
	Plan      *plan.Plan
	Sum       uint64     // the hash of the plan's text
	Txid      batch.Txid // the txid of the store's last commit
	Replaying bool       // a replay compares nothing
	Delivers  bool       // the sinks get their output, unlike in a test
	// Settles says that the run only abandons a recorded batch, or keeps its output. The store need not be upgraded for that.
	Settles bool
	Logger  hclog.Logger
	Now     func() time.Time
}

// Reader is the part of a pebblestate.DB that holds a definition.
type Reader interface {
	Snapshot() (*pebblestate.Snapshot, error)
	Plan(ctx context.Context) (pebblestate.Plan, bool, error)
	PlanWith(ctx context.Context, sum uint64) (pebblestate.Plan, bool, error)
	Store() txstate.Store
	Ledger() (first, last batch.Txid)
}

// Store is a Reader whose definition can be replaced.
type Store interface {
	Reader
	SetPlan(ctx context.Context, p pebblestate.Plan) error
	MakeBase(ctx context.Context, now time.Time) (pebblestate.Base, error)
	Placement() pebblestate.Placement
}

// Adopt compares a plan with the one that wrote the store's states. It logs and stores a compatible change and
// refuses any other. It returns the schemas that the next commit must store.
func Adopt(ctx context.Context, db Store, a Adoption) ([]state.Schema, error) {
	f, err := Read(ctx, db)
	if err != nil {
		return nil, err
	}
	c, err := f.ChangeTo(a.Plan)
	if err != nil {
		return nil, err
	}
	if len(c.Findings) > 0 && a.Settles {
		return nil, nil
	}
	if len(c.Findings) > 0 && a.Txid > 0 && !a.Replaying {
		return nil, NeedsUpgradeError()
	}
	if a.Delivers {
		if err := c.CheckShadowedColumns(a.Logger); err != nil {
			return nil, err
		}
	}
	schemas, err := newSchemas(a.Plan, c.Stored)
	if err != nil {
		return nil, err
	}
	have, known := f.encoded, f.stored != nil
	txid := a.Txid
	start := &Transition{
		Resolution: &plandiff.Resolution{Types: c.adoptedTypes()}, Txid: txid, Time: a.Now(), Sinks: c.Was.SinkHistories,
		Applies: txid == 0 || !known, // see Pending
	}
	if start.Incomplete, err = c.IncompleteViews(f, start.Stays); err != nil {
		return nil, err
	}
	recorded := c.After(start)
	if known && have.Sum == a.Sum && isStoredAs(recorded, have.Definition) {
		return schemas, nil
	}
	now := PlanFor(a.Sum, recorded)
	if known && have.Sum == now.Sum && string(have.Definition) == string(now.Definition) {
		return schemas, nil
	}
	if a.Replaying || txid == 0 { // before the first commit, a change has nothing to invalidate
		return schemas, db.SetPlan(ctx, now)
	}
	if err := c.CheckWaitingOutput(ctx, db); err != nil {
		return nil, err
	}
	r, err := c.resolveAlone(f)
	if err != nil {
		return nil, err
	}
	if len(r.Open) > 0 {
		undecided := changeplan.Assess(changeplan.Change{Was: &c.Was, Is: &c.Is, Resolution: r, Fills: new(fillplan.Plan)})
		return nil, c.Refusal(undecided.Obstacle())
	}
	if r.EditsStore() { // a run has migrated the store by now, unlike other users of the executor
		return nil, phrase.NewError(batch.Permanent, batch.CodePlanChanged, "open",
			errors.New("a state has been edited, and its stored values have not been rewritten yet"), remedy.Migrate())
	}
	for _, s := range (plandiff.Wording{Was: &c.Was, Is: &c.Is}).Steps(r.Steps) {
		a.Logger.Info("the pipeline has changed", "action", s.Action, "what", describeStep(&s), "means", s.Means, "from_txid", uint64(txid)+1)
	}
	if err := db.SetPlan(ctx, now); err != nil || !known || have.Sum == now.Sum {
		return schemas, err
	}
	a.Logger.Info("batches use a different plan from now on", "from_txid", uint64(txid)+1,
		"plan", fmt.Sprintf("%016x", now.Sum), "was", fmt.Sprintf("%016x", have.Sum))
	if db.Placement().Seeded { // the base needs the rows of all slots, which the run copies while batches continue
		return schemas, nil
	}
	// The new plan cannot run earlier batches, so its replays start from this base.
	if _, err := db.MakeBase(ctx, a.Now()); err != nil {
		a.Logger.Warn("cannot create a base snapshot at the plan change: the following batches cannot be replayed until the next base is created", "error", err)
	}
	return schemas, nil
}

// describeStep describes a step of a resolution in one line.
func describeStep(s *plandiff.Step) string {
	if s.Difference == nil {
		return s.What()
	}
	d := *s.Difference
	d.Means = ""
	return d.String()
}

// newSchemas returns the schemas that the next commit must store: new and changed ones. It refuses a change to one of
// the engine's own states.
func newSchemas(p *plan.Plan, stored []state.Schema) (changed []state.Schema, _ error) {
	have := make(map[string]state.Schema, len(stored))
	for _, s := range stored {
		have[s.Name] = s
	}
	for _, s := range compute.SchemasOf(p) {
		old, ok := have[s.Name]
		if ok && reflect.DeepEqual(old, s) {
			continue
		}
		was, now := schemaText(old), schemaText(s)
		if ok && was != now && plan.IsEngineState(s.Name) {
			return nil, batch.NewError(batch.Permanent, batch.CodeStoreForeign, "open",
				phrase.Errorf("%s was kept as %s, this build keeps it as %s", phrase.State(s.Name), was, now), "use the build that wrote it, or restore a savepoint of this one")
		}
		if was != now {
			changed = append(changed, s)
		}
	}
	return changed, nil
}

// schemaText is the canonical form of a schema.
func schemaText(s state.Schema) string {
	b, err := json.Marshal(s)
	if err != nil {
		panic(err) // a Schema holds only strings and numbers
	}
	return string(b)
}

// markPartitionColumns gives the sources that read partition columns their setting.
func markPartitionColumns(d *plan.Definition, p *plan.Plan) {
	for _, s := range p.Sources {
		i := slices.IndexFunc(d.Sources, func(part plan.Part) bool { return part.Name == s.ID })
		if s.Partitioned {
			d.Sources[i].Settings = append(slices.Clip(d.Sources[i].Settings), plan.PartitionColumnsRead)
		}
	}
}

// sourceIn returns a source of a definition, or the zero value.
func sourceIn(d *plan.Definition, id string) plan.Part {
	for _, s := range d.Sources {
		if s.Name == id {
			return s
		}
	}
	return plan.Part{}
}
