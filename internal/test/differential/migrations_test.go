package differential

import (
	"fmt"
	"math/rand/v2"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/hashicorp/go-hclog"

	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/internal/change/decide"
	"github.com/tridentd/tridentd/internal/change/definition"
	"github.com/tridentd/tridentd/internal/change/migrate"
	"github.com/tridentd/tridentd/internal/change/plandiff"
	"github.com/tridentd/tridentd/internal/operate/datadir"
	"github.com/tridentd/tridentd/internal/operate/scripted"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/test/testenv"
	"github.com/tridentd/tridentd/spec"
	"github.com/tridentd/tridentd/txstate"
)

// A migration in the middle of a case must not change any result, if the pipeline means the same. It accepts a new
// step that passes all rows, and so writes every copy, or it rebuilds or adds states from the stored results of their
// producers. From then on, all retractions come from what the migration has computed.
func TestMigrationsKeepTheResultsOfSQL(t *testing.T) {
	n := uint64(30)
	switch {
	case *seeds > 0:
		n = *seeds
	case testenv.Full():
		n = 2000
	case testing.Short():
		n = 4
	}
	done := map[string]int{}
	for seed := *first; seed < *first+n && !t.Failed(); seed++ {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) { migrateCase(t, seed, done) }) // which removes its stores
	}
	t.Log("steps of the migrations:", done)
	if n >= 30 && !t.Failed() && (done[plandiff.ActionCopy] == 0 || done[plandiff.ActionRebuild] == 0 || done[plandiff.ActionBackfill] == 0) {
		t.Error("the migrations must write copies, rebuild and backfill")
	}
	if n >= 30 && uint64(done[refused]) > n/10 {
		t.Errorf("%d of %d migrations were refused, so too few results were compared", done[refused], n)
	}
}

// refused counts the migrations that were rightly refused.
const refused = "refused"

func migrateCase(t *testing.T, seed uint64, done map[string]int) {
	p := generate(rand.New(rand.NewPCG(seed, 1)))
	p.seed = seed
	in, text := p.input(t), p.yaml()
	m := &migrated{t: t, p: p, in: in, root: t.TempDir()}
	defer func() {
		if t.Failed() {
			t.Logf("seed %d, migrated after txid %d:\n%s\n%s", seed, m.at, text, in)
		}
	}()
	pl := m.compile(text)
	all := must(scripted.NewScript(pl, "differential", nil, in.steps)).Input()
	m.at = 1 + p.r.IntN(len(in.steps))
	before := &scripted.Input{Sources: all.Sources, Batches: all.Batches[:m.at]}
	m.run(pl, before)

	var o migrate.Options
	o.Accept = seed%3 == 0
	if o.Accept {
		const step = "      - keep: [id, g, v, at]\n"
		pl = m.compile(strings.ReplaceAll(text, step, "      - filter: id == id\n"+step))
	}
	target := must(datadir.NewTarget(engine.Wrap(pl), m.root))
	if !o.Accept {
		o.Rebuild = m.derivable(target)
		if o.Rebuild == nil {
			return
		}
	}
	if seed%3 == 2 { // it starts again without those states
		m.root, m.absent, o.Rebuild = t.TempDir(), o.Rebuild, nil
		m.run(m.compile(m.withoutAbsent(text)), before)
		o.Backfill, m.absent = m.absent, nil
		if len(o.Backfill) == 0 {
			return
		}
		target = must(datadir.NewTarget(engine.Wrap(pl), m.root))
		if m.needsPrunedFields(target, o) {
			done[refused]++
			return
		}
	}
	result, err := datadir.Migrate(t.Context(), target, o)
	if err != nil {
		t.Fatal(err)
	}
	for _, s := range result.Steps {
		done[s.Action]++
	}
	all.Batches = slices.Insert(all.Batches, m.at, txstate.Entry{}) // the migration has a txid
	for i := m.at + 1; i < len(all.Batches); i++ {
		all.Batches[i].Txid++
	}
	m.run(pl, all)
}

// migrated is a case whose store is on disk.
type migrated struct {
	t      *testing.T
	p      *pipeline
	in     *input
	root   string
	at     int      // the last batch before the migration
	absent []string // checks that the pipeline does not have yet
}

// withoutAbsent removes the streams of the absent checks from a pipeline. One that the pipeline needs is no longer absent.
func (m *migrated) withoutAbsent(text string) string {
	m.absent = slices.DeleteFunc(m.absent, func(state string) bool {
		shorter := regexp.MustCompile(`(?m)^  `+state+`:\n(    .*\n)+`).ReplaceAllString(text, "")
		if _, err := spec.Parse("generated.yaml", []byte(shorter), spec.Options{}); err != nil || shorter == text {
			return true
		}
		text = shorter
		return false
	})
	return text
}

// needsPrunedFields reports whether the added checks read a field that an operator did not store. The migration must
// then be refused, because that operator needs a rebuild.
func (m *migrated) needsPrunedFields(target *datadir.Target, o migrate.Options) bool {
	open := must(datadir.PlanMigration(m.t.Context(), target, o)).Open
	if !slices.ContainsFunc(open, func(d plandiff.Difference) bool { return d.Aspect == "what it keeps" }) {
		return false
	}
	if _, err := datadir.Migrate(m.t.Context(), target, o); err == nil || !strings.Contains(err.Error(), "--rebuild") {
		m.t.Errorf("the migration returned %v, want a refusal that names --rebuild", err)
	}
	return true
}

func (m *migrated) compile(text string) *plan.Plan {
	return must(frontEnd{"YAML", must(spec.Parse("generated.yaml", []byte(text), spec.Options{})).Plan}.plan())
}

// derivable returns the checks that a migration rebuilds without the input, with the operators that only they read.
func (m *migrated) derivable(target *datadir.Target) (states []string) {
	for _, c := range m.p.checks {
		if c.operator != "" {
			continue
		}
		more := append(slices.Clip(states), c.state)
		planned, err := datadir.PlanMigration(m.t.Context(), target, migrate.Options{Request: decide.Request{Rebuild: more}})
		if err == nil && !slices.ContainsFunc(planned.Steps, needsInput) {
			states = more
		}
	}
	return states
}

func needsInput(s plandiff.Step) bool {
	return s.Action == plandiff.ActionRebuild && s.Means != "computed from stored rows"
}

// run runs the batches that the store lacks. It compares the states with SQL before them and after each.
func (m *migrated) run(pl *plan.Plan, batches *scripted.Input) {
	t := m.t
	db := m.p.openStore(t, pl, nil, m.root+"/"+pl.Name, nil)
	defer db.Close()
	compare := func(txid int) {
		step := txid - 1
		if txid > m.at {
			step--
		}
		for i, check := range m.p.checks {
			if check.operator != "" || step < 0 || t.Failed() || slices.Contains(m.absent, check.state) {
				continue
			}
			if got, want := stateRows(t, db, check.state), m.in.want[step][i]; !slices.Equal(got, want) {
				t.Errorf("txid %d, state %s:\n got %q\nwant %q", txid, check.state, got, want)
			}
		}
	}
	compare(int(must(db.Store().Load(t.Context())).Txid))
	c := scripted.Circumstances{Procs: 2, Pending: 2, OnCommit: func(e *txstate.Entry) { compare(int(e.Txid)) }}
	c.Spill = m.p.spillBudget()
	if err := batches.Run(t.Context(), must(definition.PlanOn(t.Context(), db, pl, hclog.NewNullLogger())), db, c); err != nil {
		t.Fatal(err)
	}
}
