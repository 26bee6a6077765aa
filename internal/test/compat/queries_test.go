//go:build !record

package compat

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/tridentd/tridentd/internal/change/definition"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/test/testenv"
	"github.com/tridentd/tridentd/pebblestate"
)

func (w *workspace) expectView(name, rows string) {
	w.t.Helper()
	if d := difference(w.read("state "+name), parseRows(w.t, []byte(rows)), nil); d != "" {
		w.t.Errorf("view %s: %s", name, d)
	}
}

// expectViewsOfANewPipeline compares some views with those of a new store that has read the same input.
func (w *workspace) expectViewsOfANewPipeline(views ...string) {
	w.t.Helper()
	fresh := *w
	fresh.root = w.t.TempDir()
	check(w.t, os.CopyFS(fresh.path("in"), os.DirFS(w.path("in"))))
	statements := strings.Split(string(readFile(w.t, w.path(w.Pipeline))), ";")
	statements = slices.DeleteFunc(statements, func(s string) bool { return strings.Contains(s, "connector = 'sqlite'") })
	writeFile(w.t, fresh.path(w.Pipeline), []byte(strings.Join(statements, ";")))
	fresh.do(runLine)
	for _, view := range views {
		table := "sql SELECT v::text FROM (SELECT to_jsonb(x) AS v FROM " + view + " x) q ORDER BY 1"
		if d := difference(w.read(table), fresh.read(table), nil); d != "" {
			w.t.Errorf("view %s differs from that of a new pipeline: %s", view, d)
		}
	}
}

// startWithoutInput runs the pipeline while its input is gone, and returns the log. The run ends with an error, at the
// latest when it opens its sources.
func (w *workspace) startWithoutInput() string {
	w.t.Helper()
	check(w.t, os.Rename(w.path("in"), w.path("gone")))
	_, log := w.exits(4, runLine)
	check(w.t, os.Rename(w.path("gone"), w.path("in")))
	return log
}

const (
	upgradeApplied = "the upgrade is applied"
	upgradeRefused = "the store cannot be upgraded without a decision"
)

// faultyQueries has the stores whose plans have a fault, and the views to compare.
var faultyQueries = map[string]struct {
	views []string
	// needsInput names a step whose views cannot be computed from stored rows, if there is one.
	needsInput string
}{
	"5435f998/fault-rollup":            {[]string{"rolled", "plain"}, "grouping-aliases"},
	"d8447103/fault-scales":            {[]string{"totals", "large", "guarded"}, ""},
	"d8447103/fault-needless-failures": {[]string{"active", "extended", "retrying"}, "time-margins"},
	"7e3183f9/fault-outlived-streams":  {[]string{"retyped", "corrected", "harmless", "shares"}, "outlived-plans"},
}

func TestAStartReplacesFaultyPlans(t *testing.T) {
	t.Parallel()
	for name, c := range faultyQueries {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := unpack(t, name)
			_, log := w.exits(0, runLine)
			w.expectTexts(log, upgradeApplied)
			w.expectViewsOfANewPipeline(c.views...)
			w.resume()
			w.expectViewsOfANewPipeline(c.views...)
			w.expectOrdinaryStart()
			w.verify()
		})
	}
}

// zoneOptions has the option that the upgrade of a store with local times asks for if it has no input to examine.
var zoneOptions = map[string]string{"d8447103/fault-needless-failures": `"types.ends.zone" = 'none'`}

func TestFaultyPlansWithoutTheirInput(t *testing.T) {
	t.Parallel()
	for name, c := range faultyQueries {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := unpack(t, name)
			log := w.startWithoutInput()
			if option, hasLocalTimes := zoneOptions[name]; hasLocalTimes {
				w.expectTexts(log, option)
				w.edit(w.Pipeline, "format = 'json'", "format = 'json', "+option)
				log = w.startWithoutInput()
				w.edit(w.Pipeline, ", "+option, "")
			}
			if c.needsInput == "" {
				w.expectTexts(log, upgradeApplied)
			} else {
				w.expectTexts(log, upgradeRefused, c.needsInput)
				w.expectUnreadableUntilUpgraded()
				w.checkRows()
			}
			w.resume()
			w.expectViewsOfANewPipeline(c.views...)
		})
	}
}

// expectOrdinaryStart checks that a run neither upgrades the store nor advises a migration.
func (w *workspace) expectOrdinaryStart() {
	w.t.Helper()
	if _, log := w.exits(0, runLine); strings.Contains(log, "upgrade") || strings.Contains(log, "--rebuild") {
		w.t.Errorf("the start is not an ordinary one:\n%s", log)
	}
}

// The stored sums have overflowed, so a new pipeline would stop too.
func TestOverflowedSumsFailTheirViews(t *testing.T) {
	t.Parallel()
	for name, start := range map[string]func(*workspace) string{
		"with input":    func(w *workspace) string { return w.logOf(runLine) },
		"without input": (*workspace).startWithoutInput,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := unpack(t, "5435f998/fault-float-sum")
			_, log := w.exits(4, runLine)
			w.expectTexts(log, "value out of range: overflow", "SET on_bad_record = 'fail_view'")
			w.checkRows()

			w.edit("p.sql", "CREATE TABLE events", "SET on_bad_record = 'fail_view'; CREATE TABLE events")
			w.expectTexts(start(w), upgradeApplied, "view of_events cannot be read", "view of_latest cannot be read")
			w.grow("in/latest.jsonl", []byte(`{"id":2,"k":"huge","x":-1e308}`+"\n"))
			w.logOf(runLine)
			w.expectView("of_latest", `[{"k":"huge","total":0},{"k":"later","total":1e+308},{"k":"small","total":1.5}]`)
		})
	}
}

// logOf runs a command line, and returns what it prints whether or not it succeeds.
func (w *workspace) logOf(line string) string {
	w.t.Helper()
	log, _ := w.command(strings.Fields(line)...).CombinedOutput() // the callers check the log or the rows
	return string(log)
}

func TestRecordedBatchThatNowOverflowsIsRefused(t *testing.T) {
	t.Parallel()
	w := unpack(t, "5435f998/fault-recorded-queries")
	_, log := w.exits(4, runLine)
	w.expectTexts(log, "value out of range: overflow", "finish the batch with the previous release")
	w.checkRows()
}

// The plans of these stores are older than today's, but have no fault.
var soundPlans = []string{
	"5435f998/relational-sql", "d8447103/relational-sql", "7e3183f9/relational-sql", "7e3183f9/layered-sql",
	"b338e9e1/relational-sql", "b338e9e1/seeking-sql", "8657f48b/relational-sql", "8657f48b/lists-sql",
}

var viewName = regexp.MustCompile(`CREATE MATERIALIZED VIEW (\w+)`)

func TestSoundPlansStayAndServeNewReaders(t *testing.T) {
	t.Parallel()
	chosen := testenv.Share(t, 2)
	for i, name := range soundPlans {
		if !chosen(i) {
			continue
		}
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := unpack(t, name)
			before := w.storedDefinition()
			w.do(runLine) // steps for other faults may apply
			if after := w.storedDefinition(); !slices.EqualFunc(before.Queries, after.Queries, hasSamePlan) {
				t.Error("the start has replaced a plan")
			}
			operators := w.operatorStates()

			views := viewName.FindAllStringSubmatch(string(readFile(t, w.path(w.Pipeline))), -1)
			for _, v := range views {
				w.grow(w.Pipeline, []byte("CREATE MATERIALIZED VIEW reader_of_"+v[1]+" AS SELECT * FROM "+v[1]+";\n"))
			}
			w.do("migrate PIPELINE")
			if got := w.operatorStates(); !slices.Equal(got, operators) {
				t.Errorf("the readers turn the operators\n%q into\n%q", operators, got)
			}
			w.resume()
			w.expectOrdinaryStart()
			// One query reads all views, because each command plans the whole file again.
			rowsOf := func(prefix string) []row {
				var selects []string
				for _, v := range views {
					selects = append(selects, "SELECT '"+v[1]+"' AS name, to_jsonb(x)::text AS v FROM "+prefix+v[1]+" x")
				}
				return w.read("sql " + strings.Join(selects, " UNION ALL ") + " ORDER BY 1, 2")
			}
			if d := difference(rowsOf("reader_of_"), rowsOf(""), nil); d != "" {
				t.Errorf("the readers differ from their views: %s", d)
			}
		})
	}
}

func hasSamePlan(a, b plan.QueryPlan) bool { return a.Query == b.Query && slices.Equal(a.Plan, b.Plan) }

func (w *workspace) storedDefinition() plan.Definition {
	w.t.Helper()
	db, err := pebblestate.Open(w.t.Context(), pebblestate.Options{Dir: w.store(), Pipeline: filepath.Base(w.store())})
	check(w.t, err)
	defer func() { check(w.t, db.Close()) }()
	stored, _, err := definition.Stored(w.t.Context(), db, plan.Definition{})
	check(w.t, err)
	return stored
}

// operatorStates names the states of the operators in the stored definition.
func (w *workspace) operatorStates() (names []string) {
	w.t.Helper()
	stored := w.storedDefinition()
	for _, s := range stored.States {
		if stored.Roles.Is(s.Schema.Name, plan.RoleOperator) {
			names = append(names, s.Schema.Name)
		}
	}
	return names
}

func TestStoreContinuesOnceItsWindowIsDefinedOnlyOnce(t *testing.T) {
	t.Parallel()
	w := unpack(t, "5435f998/fault-window-name")
	log, err := w.command(strings.Fields(runLine)...).CombinedOutput()
	if err == nil {
		t.Fatalf("the run succeeds:\n%s", log)
	}
	w.expectTexts(string(log), "window w is already defined", "remove or rename this definition")

	w.edit("p.sql", ", w AS (ORDER BY x)", "")
	w.resume()
	if d := difference(w.read("state sums"), w.Resumed["state sums"], nil); d != "" {
		t.Error(d)
	}
	w.verify()
}
