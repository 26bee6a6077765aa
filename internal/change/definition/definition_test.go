package definition

import (
	"encoding/json"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/change/plandiff"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/state"
)

// fromTable is a plan.FillPlanner that computes all states from the table t.
type fromTable struct{ plan.FillPlanner }

func (fromTable) Inputs(json.RawMessage, []string) ([]string, bool) { return []string{"t"}, true }

// views holds the query of each view, by its name.
type views map[string]string

// plan returns a plan in SQL with the table t and the views.
func (v views) plan() *plan.Plan {
	d := &plan.Definition{Roles: plan.Roles{}}
	p := &plan.Plan{Name: "p", InSQL: true, Definition: d, FillPlanner: fromTable{}}
	p.Sources = []*plan.Source{{ID: "t"}}
	p.SQLColumns = map[string][]plan.SQLColumn{"t": nil}
	add := func(name, step string, companion plan.Role) {
		schemas := []state.Schema{{Name: name, Kind: "rows"}, {Name: companion.Of(name), Kind: "opaque"}}
		d.Roles.Declare(name, plan.Identity{Role: plan.RoleNamed}, schemas)
		paths := []plan.Path{{Source: "t", Steps: []string{step}}}
		for _, s := range schemas {
			p.Exchanges = append(p.Exchanges, plan.Table(s.Name, s))
			d.States = append(d.States, plan.StateDefinition{Schema: s, Paths: paths, NeedsAllInput: true})
		}
	}
	add("t", "latest", plan.RoleLog)
	for _, name := range slices.Sorted(maps.Keys(v)) {
		add(name, "query "+v[name], plan.RoleCopies)
		d.Queries = append(d.Queries, plan.QueryPlan{Name: name, Query: v[name]})
	}
	return p
}

func (v views) encoded() []byte { return PlanFor(0, Of(v.plan())).Definition }

// changeBetween returns the change of a store that the first views have written.
func changeBetween(t *testing.T, was, is views) *Change {
	t.Helper()
	d, err := Decode(was.encoded())
	if err != nil {
		t.Fatal(err)
	}
	c := &Change{Plan: is.plan(), Was: d, Is: Of(is.plan()), HasCommitted: true}
	for _, s := range d.States {
		c.Stored = append(c.Stored, s.Schema)
	}
	return c
}

func TestAnEditConcernsOnlyItsOwnView(t *testing.T) {
	for _, c := range []struct {
		was, is views
		want    string
	}{
		{views{"app.positions": "1"}, views{}, "drop app.positions; drop app.positions.copies"},
		{views{"t.history": "1"}, views{"t.history": "2"}, "rebuild t.history; rebuild t.history.copies"},
		{views{"app": "1", "app.join": "2"}, views{"app.join": "2"}, "drop app; drop app.copies"},
		{views{"app": "1"}, views{"app": "1", "app.groups": "2"}, "backfill app.groups; backfill app.groups.copies"},
		{views{"app.log": "1", "app.ttl": "2"}, views{"app.log": "3", "app.ttl": "2"}, "rebuild app.log; rebuild app.log.copies"},
	} {
		change := changeBetween(t, c.was, c.is)
		_, r, err := change.ResolveAutomatically(plandiff.Decisions{})
		if err != nil || len(r.Open) > 0 {
			t.Errorf("from %v to %v needs a decision: %v", c.was, c.is, err)
			continue
		}
		var steps []string
		for _, s := range r.Steps {
			steps = append(steps, s.Ledger().String())
		}
		if got := strings.Join(steps, "; "); got != c.want {
			t.Errorf("from %v to %v: %s, want %s", c.was, c.is, got, c.want)
		}
	}
}

func TestAViewAndACompanionDoNotInheritRowsFromEachOther(t *testing.T) {
	owner, namesake := views{"app": "1"}, views{"app.copies": "2"}
	for remedy, c := range map[string]*Change{
		"--drop app`":        changeBetween(t, owner, namesake),
		"--drop app.copies`": changeBetween(t, namesake, owner),
	} {
		_, err := plandiff.Resolve(c.Was, c.Is, c.Stored, plandiff.Decisions{RebuildAll: true})
		if batch.CodeOf(err) != batch.CodePlanChanged || !strings.Contains(err.Error(), remedy) {
			t.Errorf("want a refusal with %q: %v", remedy, err)
		}
	}
}

func TestTheQueriesOfRemovedViewsAreRememberedWhileTheirRowsStay(t *testing.T) {
	c := changeBetween(t, views{"kept": "1", "dropped": "2", "live": "3"}, views{"live": "3"})
	got := c.RemovedViews(func(name string) bool { return name != "dropped" })
	if !maps.Equal(got, map[string]string{"kept": "1"}) {
		t.Errorf("got %v", got)
	}
}

func TestAStoredDefinitionIsRecognized(t *testing.T) {
	own, other := views{"v": "1"}, views{"v": "2"}
	if !Defines(own.encoded(), own.plan()) {
		t.Error("a plan does not recognize its own definition")
	}
	if Defines(other.encoded(), own.plan()) || Defines([]byte("{"), own.plan()) {
		t.Error("a plan takes another definition for its own")
	}
}

func TestSuggestedFlagsAreQuotedAndUnambiguous(t *testing.T) {
	c := changeBetween(t, views{"all": "1"}, views{"all": "2"})
	m := c.MigrationOf(plandiff.Decisions{Rename: map[string]string{"t": `"a=b"`}, Rebuild: []string{"all", "a b"}})
	if got, want := storedDecisions(&m), ` --rename 'state:t="a=b"' --rebuild 'a b' --rebuild public.all`; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
	r, err := plandiff.Resolve(c.Was, c.Is, c.Stored, plandiff.Decisions{Rebuild: []string{"public.all"}})
	if err != nil || len(r.Open) > 0 || !slices.Equal(r.Filled, []string{"all", "all.copies"}) {
		t.Errorf("--rebuild public.all gives %+v", r)
	}
}
