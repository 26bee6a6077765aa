package plandiff

import (
	"slices"
	"testing"

	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/state"
)

// definitionWith returns a definition with the given states, and their schemas.
func definitionWith(names ...string) (d plan.Definition, schemas []state.Schema) {
	for _, name := range names {
		schemas = append(schemas, schema(name))
		d.States = append(d.States, plan.StateDefinition{Schema: schema(name)})
	}
	d.RecoverRoles(nil)
	return d, schemas
}

// The store has the expiry times c.ttl of a state that an earlier release has renamed without them.
func TestRenamesDropCompanionsWithoutAnOwner(t *testing.T) {
	for name, c := range map[string]struct {
		is   []string
		d    Decisions
		want []string
	}{
		"one rename": {
			[]string{"b", "b.ttl", "c"},
			Decisions{Rename: map[string]string{"a": "c"}},
			[]string{"drop c.ttl", "rename a.ttl=c.ttl", "rename a=c"},
		},
		"with a drop": {
			[]string{"b", "b.ttl", "c"},
			Decisions{Rename: map[string]string{"a": "c"}, Drop: []string{"c.ttl"}},
			[]string{"drop c.ttl", "rename a.ttl=c.ttl", "rename a=c"},
		},
		"a state that keeps its TTL": {
			[]string{"b", "b.ttl", "c", "c.ttl"},
			Decisions{Rename: map[string]string{"a": "c"}},
			[]string{"drop c.ttl", "rename a.ttl=c.ttl", "rename a=c"},
		},
		"a state without a TTL": {
			[]string{"a", "a.ttl", "b", "b.ttl", "c"},
			Decisions{Rename: map[string]string{"plain": "c"}},
			[]string{"drop c.ttl", "rename plain=c"},
		},
		"a chain": {
			[]string{"b", "c"},
			Decisions{Rename: map[string]string{"a": "b", "b": "c"}},
			[]string{"drop c.ttl", "rename a.ttl=b.ttl", "rename a=b", "rename b.ttl=c.ttl", "rename b=c"},
		},
	} {
		t.Run(name, func(t *testing.T) {
			was, stored := definitionWith("a", "a.ttl", "b", "b.ttl", "plain")
			stored = append(stored, schema("c.ttl"))
			was.RecoverRoles(stored)
			is, _ := definitionWith(c.is...)
			r, err := Resolve(was, is, stored, c.d)
			if err != nil {
				t.Fatal(err)
			}
			var steps []LedgerStep
			for _, s := range r.Steps {
				if !s.ByItself() {
					steps = append(steps, s.Ledger())
				}
			}
			got := slices.Sorted(slices.Values(EncodeSteps(steps)))
			if !slices.Equal(got, c.want) || len(r.Open) > 0 {
				t.Errorf("the steps are %q, want %q; open differences: %v", got, c.want, r.Open)
			}
			var want plan.Identity
			if c.d.Rename["plain"] == "" {
				want = plan.Identity{Role: plan.RoleTTL, Owner: "c"}
			}
			if id := r.RenamedRoles()["c.ttl"]; id != want {
				t.Errorf("c.ttl has the identity %v", id)
			}
		})
	}
}
