package upgrade_test

import (
	"context"
	"errors"
	"iter"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"testing"

	"github.com/hashicorp/go-hclog"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/emitter"
	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/internal/change/definition"
	"github.com/tridentd/tridentd/internal/operate/scripted"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/upgrade"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/spec"
	"github.com/tridentd/tridentd/txstate"
)

// history says how earlier releases have written a store.
type history struct {
	version txstate.Semantics // that of the first entries
	entries batch.Txid        // how many entries have that version
	later   txstate.Semantics // that of the other entries
	built   batch.Txid        // how many entries another build has written
	trimmed batch.Txid        // how many entries the ledger no longer has
}

// always is the history of a store whose entries all have one version.
func always(version txstate.Semantics) history { return history{later: version} }

func (h history) versionOf(txid batch.Txid) txstate.Semantics {
	if txid <= h.entries {
		return h.version
	}
	return h.later
}

// agedStore is a store whose ledger shows a history.
type agedStore struct {
	*pebblestate.DB
	past history
}

func (s agedStore) Store() txstate.Store { return agedLedger{s.DB.Store(), s.past} }

func (s agedStore) Ledger() (first, last batch.Txid) {
	first, last = s.DB.Ledger()
	return first + s.past.trimmed, last
}

type agedLedger struct {
	txstate.Store
	past history
}

func (l agedLedger) Entries(ctx context.Context, from, to batch.Txid) iter.Seq2[txstate.Entry, error] {
	return func(yield func(txstate.Entry, error) bool) {
		for e, err := range l.Store.Entries(ctx, from, to) {
			e.Semantics = l.past.versionOf(e.Txid)
			if e.Txid <= l.past.built {
				e.Build = "earlier"
			}
			if !yield(e, err) {
				return
			}
		}
	}
}

// project is a pipeline file with its input and its store.
type project struct {
	t               *testing.T
	dir, file, text string
	// program, unless it is nil, replaces the file.
	program func() *engine.Pipeline
	// batches, unless it is nil, replaces the input of all sources.
	batches []scripted.Step
}

func newProject(t *testing.T, file, text string) *project {
	return &project{t: t, dir: t.TempDir(), file: file, text: text}
}

func (p *project) must(err error) {
	p.t.Helper()
	if err != nil {
		p.t.Fatal(err)
	}
}

func (p *project) put(name, content string) {
	p.t.Helper()
	p.must(os.WriteFile(filepath.Join(p.dir, name), []byte(content+"\n"), 0o600))
}

func (p *project) compile() *plan.Plan {
	p.t.Helper()
	if p.program != nil {
		compiled, err := p.program().Plan()
		p.must(err)
		return compiled
	}
	parsed, err := spec.Parse(p.file, []byte(p.text), spec.Options{Dir: p.dir})
	p.must(err)
	compiled, err := parsed.Plan()
	p.must(err)
	return compiled
}

// run runs the pipeline with a declared migration, which may be nil.
func (p *project) run(m *plan.Migration) {
	p.t.Helper()
	compiled := p.compile()
	compiled.Migration = m
	if p.batches != nil {
		script, err := scripted.NewScript(compiled, "p", nil, p.batches)
		p.must(err)
		for _, s := range compiled.Sources {
			s.Mirror = nil
			s.Open = func(plan.Env) (emitter.Emitter, error) { return script.Input().Sources[s.ID].Open(), nil }
		}
	}
	options := engine.Options{DataDir: p.dir, UntilCaughtUp: true, Logger: hclog.NewNullLogger()}
	p.must(engine.Run(p.t.Context(), engine.Wrap(compiled), options))
}

// findings has the sorted names that each step finds.
type findings map[string][]string

// open opens the project's store. The caller closes it.
func (p *project) open() *pebblestate.DB {
	p.t.Helper()
	db, err := pebblestate.Open(p.t.Context(), pebblestate.Options{Dir: filepath.Join(p.dir, "p"), Pipeline: "p"})
	p.must(err)
	return db
}

// aged describes the store as if it had a history.
func (p *project) aged(db *pebblestate.DB, past history) *upgrade.Store {
	p.t.Helper()
	ctx := p.t.Context()
	facts, err := definition.Read(ctx, db)
	p.must(err)
	s := &upgrade.Store{
		DB: agedStore{db, past}, Head: facts.Head, Semantics: past.versionOf(facts.Last), Schemas: facts.Schemas,
		Definition: new(facts.Definition(plan.Definition{})), Plan: p.compile(),
	}
	s.DefinitionWith = func(sum uint64) (*plan.Definition, error) {
		stored, known, err := db.PlanWith(ctx, sum)
		if err != nil || !known {
			return nil, err
		}
		d, err := definition.Decode(stored.Definition)
		return &d, err
	}
	s.Definition.Upgraded = 0
	return s
}

// expect examines the store as if it had a history, and the edits had been made to its definition.
func (p *project) expect(past history, want findings, edits ...func(*plan.Definition)) {
	p.t.Helper()
	db := p.open()
	s := p.aged(db, past)
	for _, edit := range edits {
		edit(s.Definition)
	}
	all, err := upgrade.Examine(p.t.Context(), s)
	p.must(err)
	got := findings{}
	for _, f := range all {
		for _, name := range slices.Concat(f.States, f.Sources, f.Sinks) {
			if internal := s.Plan.Outline.InternalOf(name); internal != nil && s.Plan.InSQL {
				name = internal.Serves[0]
			}
			got[f.Step] = append(got[f.Step], name)
		}
		got[f.Step] = slices.Compact(slices.Sorted(slices.Values(got[f.Step])))
	}
	p.must(db.Close())
	if len(got)+len(want) > 0 && !reflect.DeepEqual(got, want) {
		p.t.Errorf("with the history %+v, the findings are %v, want %v", past, got, want)
	}
}

// expectGathering gives all rows to the slots of a cluster, and checks under which of two histories a step asks for them.
func (p *project) expectGathering(affected, unaffected history) {
	p.t.Helper()
	ctx := p.t.Context()
	db := p.open()
	placement := pebblestate.Placement{Generation: 1, Slots: 2, Seeded: true}
	for _, schema := range p.aged(db, affected).Schemas {
		placement.States = append(placement.States, schema.Name)
	}
	p.must(db.Place(ctx, placement))
	_, err := upgrade.Examine(ctx, p.aged(db, affected))
	if _, asks := errors.AsType[*pebblestate.InSlotsError](err); !asks {
		p.t.Errorf("with the history %+v, the steps end with %v, and do not ask for the rows", affected, err)
	}
	p.must(db.Close())
	p.expect(unaffected, nil)
}

// records returns a batch with records of one source.
func records(source string, all ...batch.Record) scripted.Step {
	return scripted.Step{Records: map[batch.Partition][]batch.Record{{Source: source, Topic: source}: all}}
}
