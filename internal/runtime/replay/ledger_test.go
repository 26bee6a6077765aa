package replay

import (
	"fmt"
	"slices"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/change/definition"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/txstate"
	"github.com/tridentd/tridentd/txstate/txstatetest"
)

// planOf returns a plan that has one source.
func planOf(source string) *plan.Plan {
	return &plan.Plan{Name: "p", Text: source, Computation: plan.Computation{Sources: []*plan.Source{{ID: source}}}}
}

// testLedger writes entries without running anything.
type testLedger struct {
	t  *testing.T
	db *pebblestate.DB
}

func newTestLedger(t *testing.T) testLedger {
	db, err := pebblestate.Open(t.Context(), pebblestate.Options{
		Dir: "store", FS: vfs.NewMem(), Pipeline: "p", Shards: 1, CreateIfMissing: true,
	})
	l := testLedger{t, db}
	l.must(err)
	t.Cleanup(func() { l.must(db.Close()) })
	l.must(db.Store().Claim(t.Context(), 1))
	return l
}

func (l testLedger) must(err error) {
	l.t.Helper()
	if err != nil {
		l.t.Fatal(err)
	}
}

// add commits a batch of the plan with the source, or with steps a migration to that plan.
func (l testLedger) add(source string, steps ...string) {
	l.t.Helper()
	p := planOf(source)
	l.must(l.db.SetPlan(l.t.Context(), definition.PlanFor(p.Sum(), definition.Of(p))))
	_, last := l.db.Ledger()
	e, _ := txstatetest.Simple(last+1, 1)
	e.Plan = p.Sum()
	e.Ranges[0].Source = source
	if steps != nil {
		e.Ranges, e.Reset, e.Migrated = nil, true, steps
	}
	l.must(l.db.Commit(l.t.Context(), []pebblestate.Commit{{Entry: e}}))
}

func (l testLedger) runOf(source string) *run {
	r := newRun(planOf(source), Options{Store: l.db})
	r.first, r.last = l.db.Ledger()
	return r
}

func TestAFillFollowsASourceThroughItsRenames(t *testing.T) {
	l := newTestLedger(t)
	l.add(`"a=b"`)
	l.add("c d", `rename source:"a=b"=c d`)
	l.add("c d")
	l.add(`"a=b"`) // another source, which has been removed since
	l.add("e", "rename source:c d=e", "rename e=f")
	l.add("e")

	r := l.runOf("now")
	l.must(r.prepare(t.Context(), &Filling{Sources: map[string]string{"e": "now"}}, nil))
	var got []string
	for e, err := range r.entries(t.Context(), r.first, r.last) {
		l.must(err)
		for _, read := range e.Ranges {
			got = append(got, fmt.Sprint(e.Txid, " ", read.Source))
		}
	}
	if want := []string{"1 now", "3 now", "6 now"}; !slices.Equal(got, want) {
		t.Errorf("the fill reads %q, want %q", got, want)
	}
}

func TestImportedRowsFollowTheirStates(t *testing.T) {
	all := imports{{state: `"a=b"`}, {state: "c"}, {state: "d"}}
	all.follow(migrationOf([]string{"in place", `rename "a=b"=c`, "drop c", "rename source:d=e"}))
	if len(all) != 2 || all[0].state != "c" || all[1].state != "d" {
		t.Errorf("%d imports remain, the first in %s", len(all), all[0].state)
	}
}

func TestAReplayRunsTheLastStretchOfItsPlan(t *testing.T) {
	l := newTestLedger(t)
	l.add("a")
	l.add("a")
	l.add("b", "rename source:a=b")
	l.add("b")
	l.add("b", "rebuild v")
	l.add("b")
	for _, c := range []struct {
		source string
		to     batch.Txid
		open   bool
		want   string
	}{
		{"b", 6, false, "6 to 6"},
		{"b", 4, false, "4 to 4"},
		{"b", 5, false, "6 to 5"},
		{"a", 6, true, "1 to 2"},
		{"a", 6, false, string(batch.CodePlanChanged)},
		{"c", 6, true, string(batch.CodePlanChanged)},
	} {
		s, err := l.runOf(c.source).stretch(t.Context(), c.to, c.open)
		got := fmt.Sprint(s.first, " to ", s.last)
		if err != nil {
			got = string(batch.CodeOf(err))
		}
		if got != c.want {
			t.Errorf("%+v: got %s", c, got)
		}
	}
}

func TestAMissingEntryIsAnError(t *testing.T) {
	l := newTestLedger(t)
	l.add("a")
	var last error
	for _, err := range l.runOf("a").entries(t.Context(), 1, 2) {
		last = err
	}
	if batch.CodeOf(last) != batch.CodeUnreplayable {
		t.Errorf("got %v", last)
	}
}

func TestNoBatchNamesTheCommand(t *testing.T) {
	for want, e := range map[string]txstate.Entry{
		"":                       {Reset: true, Imported: "from Storm"},
		"reset":                  {Reset: true},
		"migrate (drop app.log)": {Reset: true, Migrated: []string{"drop app.log", "drop app.log.copies"}},
	} {
		if got := NoBatch(&e); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
