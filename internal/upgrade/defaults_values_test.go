package upgrade_test

import (
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/hashicorp/go-hclog"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/internal/base/aggcell"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/test/aged"
	"github.com/tridentd/tridentd/txstate"
)

// These tests make the store of an earlier release with the setting that keeps its meaning, and then remove the traces
// of that setting.

const nullSources = `
pipeline: p
sources:
  a: {file: {paths: [a]}, decode: json, types: {id: int, k: int, at: timestamp}, time: {field: at, lateness: 1h}}
  b: {file: {paths: [b]}, decode: json, types: {id: int, k: int, at: timestamp}, time: {field: at, lateness: 1h}}
states:
  table: {latest: {from: a, key: id}}
streams:
  groups: {from: b, steps: [{group_by: k}, {aggregate: {n: count()}}]}
  total: `

const (
	withNulls = `{"id":1,"k":1,"at":"2026-01-01T00:00:00Z"}
{"id":2,"at":"2026-01-01T00:00:01Z"}
{"id":3,"at":"2026-01-01T00:00:02Z"}`
	withoutNulls = `{"id":1,"k":1,"at":"2026-01-01T00:00:00Z"}`
)

// nullCase is a step that has the placeholder NULLS, with the number of its results on withNulls under each rule.
type nullCase struct {
	from, step      string
	equal, distinct int64
	// forgets says that the store cannot show whether there have been null keys.
	forgets bool
}

var nullCases = map[string]nullCase{
	"unbounded":       {"a", "join: {with: b, on: {k: k}, unbounded: true, as: o NULLS}", 5, 1, false},
	"interval":        {"a", "join: {with: b, on: {k: k}, within: 1m, as: o NULLS}", 5, 1, true},
	"lookup":          {"a", "lookup: {state: groups, key: k, kind: inner, as: o NULLS}", 3, 1, false},
	"first":           {"a", "dedup: {by: [k] NULLS}", 2, 3, false},
	"first in time":   {"a", "dedup: {by: [k], ttl: 1h NULLS}", 2, 3, false},
	"last":            {"a", "dedup: {by: [k], keep: last NULLS}", 2, 3, false},
	"last of changes": {"table", "dedup: {by: [k], keep: last NULLS}", 2, 3, false},
}

func (c nullCase) text(setting string) string {
	return nullSources + "{from: " + c.from + ", steps: [{" + strings.Replace(c.step, " NULLS", setting, 1) + "}, {aggregate: {n: count()}}]}"
}

// oldStore returns a project whose store an earlier release could have written.
func (c nullCase) oldStore(t *testing.T, input string) *project {
	p := newProject(t, "p.yaml", c.text(", nulls: equal"))
	p.put("a", input)
	p.put("b", input)
	p.run(nil)
	p.ageWithoutNullRules()
	return p
}

func (p *project) ageWithoutNullRules() {
	setting, err := json.Marshal(plan.NullsEqualSetting)
	p.must(err)
	removal := strings.NewReplacer(plan.NullsEqualMark, "", ","+string(setting), "")
	edit := aged.Edit(func(stored []byte) any { return json.RawMessage(removal.Replace(string(stored))) })
	aged.Store(p.t, filepath.Join(p.dir, "p"), "p", txstate.Semantics9, aged.Members{"states": edit, "sources": edit})
}

// expectTotal checks the only count in a state, and the steps that have corrected the store.
func (p *project) expectTotal(name string, want int64, steps ...string) {
	p.t.Helper()
	if got := aged.Corrections(p.t, filepath.Join(p.dir, "p"), "p"); !slices.Equal(got, steps) {
		p.t.Errorf("the corrections are %q, want %q", got, steps)
	}
	db := p.open()
	snap, err := db.Snapshot()
	p.must(err)
	if name == "" { // the aggregate of the only view in SQL
		states := p.compile().Definition.States
		isAggregate := func(s plan.StateDefinition) bool { return s.Schema.Kind == "aggregate" }
		name = states[slices.IndexFunc(states, isAggregate)].Schema.Name
	}
	var got []int64
	for row, err := range snap.Scan(p.t.Context(), name, nil, nil) {
		p.must(err)
		results, err := aggcell.Results(nil, row.Value)
		p.must(err)
		got = append(got, results[0].Int())
	}
	p.must(errors.Join(snap.Close(), db.Close()))
	if !slices.Equal(got, []int64{want}) {
		p.t.Errorf("%s has %v, want %d", name, got, want)
	}
}

func (p *project) expectRefusal(parts ...string) {
	p.t.Helper()
	options := engine.Options{DataDir: p.dir, UntilCaughtUp: true, Logger: hclog.NewNullLogger()}
	err := engine.Run(p.t.Context(), engine.Wrap(p.compile()), options)
	if refusal, ok := errors.AsType[*batch.Error](err); !ok || refusal.Code != batch.CodePlanChanged {
		p.t.Fatalf("the run ends with %v, and is not refused", err)
	}
	for _, part := range parts {
		if !strings.Contains(err.Error(), part) {
			p.t.Errorf("the refusal lacks %q: %v", part, err)
		}
	}
}

func TestNullKeysAreCorrected(t *testing.T) {
	for name, c := range nullCases {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			p := c.oldStore(t, withNulls)
			p.text = c.text("")
			p.run(nil)
			p.expectTotal("total", c.distinct, "null-keys")
		})
	}
}

func TestAStoreWithoutNullKeysIsKept(t *testing.T) {
	for name, c := range nullCases {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			p := c.oldStore(t, withoutNulls)
			p.text = c.text("")
			p.run(nil)
			if c.forgets {
				p.expectTotal("total", 1, "null-keys")
			} else {
				p.expectTotal("total", 1)
			}
		})
	}
}

func TestExpiredNullKeysAreFoundInTheInput(t *testing.T) {
	t.Parallel()
	c := nullCases["first in time"]
	p := c.oldStore(t, withNulls+"\n"+`{"id":4,"k":2,"at":"2026-01-02T00:00:00Z"}`)
	p.text = c.text("")
	p.run(nil)
	p.expectTotal("total", c.distinct+1, "null-keys")
}

func TestEqualNullsAreAnEditOnlyAfterTheUpgrade(t *testing.T) {
	for name, c := range nullCases {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			p := c.oldStore(t, withNulls)
			p.run(nil)
			p.expectTotal("total", c.equal)
			p.text = c.text("")
			p.expectRefusal()
			p.run(&plan.Migration{Name: "nulls", Rebuild: []string{"total"}})
			p.expectTotal("total", c.distinct)
		})
	}
}

func TestARefusalNamesTheSettingForNulls(t *testing.T) {
	t.Parallel()
	c := nullCases["last"]
	p := c.oldStore(t, withNulls)
	p.must(os.Truncate(filepath.Join(p.dir, "a"), 0))
	p.text = c.text("")
	p.expectRefusal("nulls: equal")
}

func dedupInSQL(options string) string {
	return `SET pipeline = 'p'; SET on_bad_record = 'skip';
		CREATE TABLE a (k int, id smallint, unread smallint) WITH (connector = 'file', paths = 'a', format = 'json', dedup.by = 'k'` + options + `);
		CREATE MATERIALIZED VIEW total AS SELECT count(id) AS n FROM a;`
}

func TestNullKeysOfAStreamInSQL(t *testing.T) {
	t.Parallel()
	const equal = ", dedup.nulls = 'equal'"
	p := newProject(t, "p.sql", dedupInSQL(equal))
	p.put("a", withNulls)
	p.run(nil)
	p.ageWithoutNullRules()
	p.run(nil)
	p.expectTotal("", 2)

	p.ageWithoutNullRules()
	p.text = dedupInSQL("")
	p.run(nil)
	p.expectTotal("", 3, "null-keys")
}

func TestARejectedRecordIsNotRemembered(t *testing.T) {
	t.Parallel()
	p := newProject(t, "p.sql", dedupInSQL(""))
	p.put("a", `{"k":1,"id":99999}`+"\n"+`{"k":1,"id":1}`+"\n"+`{"k":1,"id":2}`+"\n"+`{"k":2,"id":3,"unread":99999}`)
	p.run(nil)
	p.expectTotal("", 2)
	p.expect(always(txstate.Semantics9), findings{"dedup-rejected": {"total"}})

	p = newProject(t, "p.sql", dedupInSQL(""))
	p.put("a", `{"k":1,"id":1}`+"\n"+`{"k":`)
	p.run(nil)
	p.expect(always(txstate.Semantics9), nil)
}

func TestQueriesWithTheCaseRulesOfCAreFound(t *testing.T) {
	const (
		ofC   = "SET lc_ctype = 'C';"
		table = `CREATE TABLE t (id int PRIMARY KEY, s text) WITH (connector = 'file', paths = 't', format = 'json');
			CREATE MATERIALIZED VIEW other AS SELECT count(*) FROM t;
			CREATE MATERIALIZED VIEW v AS SELECT `
	)
	for _, expression := range []string{"lower(s)", "s ILIKE 'ü%'", `s ~ '\w'`, "s::citext = 'ü'"} {
		text := table + expression + " FROM t"
		expectQueries(t, queryStore(t, ofC+text, text), "ascii-case v")
		expectQueries(t, queryStore(t, ofC+text, ofC+text))
	}

	constant := table + "id, upper('ü') FROM t"
	s := queryStore(t, ofC+constant, constant)
	s.Definition.Script = s.Plan.Script()
	expectQueries(t, s, "rebound-queries v")
}
