//go:build !record

package compat

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"iter"
	"testing"

	"github.com/hashicorp/go-hclog"
	"github.com/klauspost/compress/zstd"
	"github.com/rogpeppe/go-internal/diff"
	"github.com/rogpeppe/go-internal/txtar"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/change/definition"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/txstate"
)

// upgradedPlans names the upgrade step of each recorded plan whose hash changes.
var upgradedPlans = map[string]string{
	"f7d0d45/operators.go":    "event-ttl",
	"f7d0d45/operators.yaml":  "event-ttl",
	"7c4376b5/operators.go":   "event-ttl",
	"7c4376b5/operators.yaml": "event-ttl",
	"7c4376b5/large.go":       "event-ttl",
	"7c4376b5/large.yaml":     "event-ttl",
	"7c4376b5/updating.go":    "event-ttl",
	"7c4376b5/updating.yaml":  "event-ttl",
	"5435f998/q04.sql":        "float-overflow",
	"5435f998/q06.sql":        "float-overflow",
}

func TestPlanHashesOfTheReleases(t *testing.T) {
	t.Parallel()
	for _, r := range releases {
		t.Run(r.commit, func(t *testing.T) {
			pipelines := pipelinesOf(t, r, r.sources(t))
			recorded := txtar.Parse(readFile(t, r.path(plansFile))).Files
			if len(recorded) != len(pipelines) {
				t.Fatalf("%s has %d plans for %d pipelines", r.path(plansFile), len(recorded), len(pipelines))
			}
			continued := continuedPlans(t, r)
			for _, want := range recorded {
				pl, err := continued(want.Name, pipelines[want.Name])
				if err != nil {
					t.Errorf("%s: %v", want.Name, err)
					continue
				}
				d := diff.Diff(r.commit, want.Data, "this tree", planRecord(pl.Sum(), pl.Text))
				step, upgraded := upgradedPlans[r.commit+"/"+want.Name]
				if d != nil && !upgraded {
					t.Errorf("the plan of %s changed:\n%s", want.Name, d)
				} else if d == nil && upgraded {
					t.Errorf("the step %s does not change the plan of %s", step, want.Name)
				}
			}
		})
	}
}

// continuedPlans returns a function that compiles a pipeline as a run on a store of the release does.
func continuedPlans(t *testing.T, r *release) func(name string, p pipeline) (*plan.Plan, error) {
	t.Helper()
	if r == firstRelease || r == secondRelease { // they have no definitionsFile
		return func(_ string, p pipeline) (*plan.Plan, error) { return p.Plan() }
	}
	unpacked, err := zstd.NewReader(bytes.NewReader(readFile(t, r.path(definitionsFile))))
	check(t, err)
	defer unpacked.Close()
	var definitions map[string]json.RawMessage
	check(t, json.NewDecoder(unpacked).Decode(&definitions))

	empty, err := pebblestate.Open(t.Context(), pebblestate.Options{
		Dir: t.TempDir(), Pipeline: "empty", Shards: 1, CreateIfMissing: true,
	})
	check(t, err)
	t.Cleanup(func() { check(t, empty.Close()) })
	return func(name string, p pipeline) (*plan.Plan, error) {
		pl, err := p.Plan()
		if err != nil {
			return nil, err
		}
		store := definedStore{DB: empty, definition: definitions[name], semantics: r.semantics}
		facts, err := definition.Read(t.Context(), store)
		if err != nil {
			return nil, err
		}
		findings, err := facts.Findings(pl)
		if err != nil {
			return nil, err
		}
		if pl, err = facts.PlanToRun(pl, hclog.NewNullLogger()); err != nil {
			return nil, err
		}
		upgraded := definition.PlanFor(0, facts.Definition(definition.Of(pl))).Definition
		if len(findings) == 0 && !definition.Defines(upgraded, pl) {
			return nil, errors.New("the release's definition is not recognized as that of the plan")
		}
		return pl, nil
	}
}

// definedStore is a store that has committed one batch of a pipeline, and has no rows.
type definedStore struct {
	*pebblestate.DB
	definition []byte
	semantics  txstate.Semantics
}

func (s definedStore) Plan(context.Context) (pebblestate.Plan, bool, error) {
	return pebblestate.Plan{Definition: s.definition}, true, nil
}

func (s definedStore) Store() txstate.Store {
	return oneBatch{s.DB.Store(), txstate.Entry{Txid: 1, Semantics: s.semantics}}
}

// oneBatch is a ledger with one committed entry.
type oneBatch struct {
	txstate.Store
	entry txstate.Entry
}

func (l oneBatch) Load(context.Context) (txstate.Snapshot, error) {
	return txstate.Snapshot{Txid: l.entry.Txid}, nil
}

func (l oneBatch) Entries(context.Context, batch.Txid, batch.Txid) iter.Seq2[txstate.Entry, error] {
	return func(yield func(txstate.Entry, error) bool) { yield(l.entry, nil) }
}
