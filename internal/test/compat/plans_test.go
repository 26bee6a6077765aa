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
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/plan/released"
	"github.com/tridentd/tridentd/internal/runtime/definition"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/txstate"
)

func TestPlanHashesOfTheReleases(t *testing.T) {
	t.Parallel()
	for _, r := range releases {
		t.Run(r.commit, func(t *testing.T) {
			pipelines := pipelinesOf(t, r, txtar.Parse(readFile(t, r.path(sourcesFile))).Files)
			recorded := txtar.Parse(readFile(t, r.path(plansFile))).Files
			if len(recorded) != len(pipelines) {
				t.Fatalf("%s has %d plans for %d pipelines", r.path(plansFile), len(recorded), len(pipelines))
			}
			continued := continuedPlans(t, r)
			for _, want := range recorded {
				pl, err := continued(want.Name, pipelines[want.Name])
				if err != nil {
					t.Errorf("%s: %v", want.Name, err)
				} else if d := diff.Diff(r.commit, want.Data, "this tree", planRecord(pl.Sum(), pl.Text)); d != nil {
					t.Errorf("the plan of %s changed:\n%s", want.Name, d)
				}
			}
		})
	}
}

// continuedPlans returns a function that compiles a pipeline as a run on a store of the release does.
func continuedPlans(t *testing.T, r *release) func(name string, p pipeline) (*plan.Plan, error) {
	t.Helper()
	if r == firstRelease || r == secondRelease { // they have no definitionsFile
		return func(_ string, p pipeline) (*plan.Plan, error) { return releasedPlan(r, p) }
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
		pl, err := released.Unwrap(p.Plan())
		if err != nil {
			return nil, err
		}
		store := definedStore{DB: empty, definition: definitions[name], semantics: r.semantics}
		if pl, err = definition.PlanOn(t.Context(), store, pl, hclog.NewNullLogger()); err != nil {
			return nil, err
		}
		if len(pl.Choices.Outdated) == 0 && !definition.Defines(definitions[name], pl) {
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
