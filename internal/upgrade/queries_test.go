package upgrade_test

import (
	"bytes"
	"context"
	"iter"
	"slices"
	"strings"
	"testing"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/compile/algebra"
	"github.com/tridentd/tridentd/internal/compile/scalar"
	"github.com/tridentd/tridentd/internal/lang/pipeline"
	"github.com/tridentd/tridentd/internal/lang/sql"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/upgrade"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/txstate"
)

// The binders of earlier releases are gone. These tests store the plan of a text that has the earlier meaning instead.
// Package compat tests the stores that those releases have written.

const queryTables = `SET lc_ctype = 'C.UTF-8';
	SET lc_collate = 'de-x-icu';
	CREATE TYPE pair AS (a int, b int);
	CREATE FUNCTION sign(int) RETURNS int RETURN 0;
	CREATE TABLE t (id int PRIMARY KEY, n int, s text, x float8, fee numeric(6,2), day date NOT NULL, at timestamp, p pair, h hstore)
	  WITH (connector = 'file', paths = 't', format = 'json');
	CREATE MATERIALIZED VIEW other AS SELECT count(*) FROM t;
	CREATE MATERIALIZED VIEW v AS `

func compileQueries(t *testing.T, text string) *plan.Plan {
	t.Helper()
	parsed, err := sql.Parse("p.sql", []byte(text), pipeline.Options{})
	if err != nil {
		t.Fatal(err)
	}
	p, err := parsed.Compile()
	if err != nil {
		t.Fatal(err)
	}
	return p
}

// queryStore returns a store that has the plans of one file, and is continued by another. It has no stored text.
func queryStore(t *testing.T, was, is string) *upgrade.Store {
	t.Helper()
	db, err := pebblestate.Open(t.Context(), pebblestate.Options{Dir: t.TempDir(), Pipeline: "p", Shards: 1, CreateIfMissing: true})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := db.Close(); err != nil {
			t.Error(err)
		}
	})
	stored := compileQueries(t, was).Define(nil)
	stored.States = compileQueries(t, was).Definition.States
	return &upgrade.Store{DB: db, Semantics: txstate.Semantics9, Definition: &stored, Plan: compileQueries(t, is)}
}

// expectQueries checks the findings about queries. Each is written as its step and its queries.
func expectQueries(t *testing.T, s *upgrade.Store, want ...string) {
	t.Helper()
	findings, err := upgrade.Examine(t.Context(), s)
	if err != nil {
		t.Fatal(err)
	}
	var got []string
	for _, f := range findings {
		if f.Queries != nil {
			got = append(got, f.Step+" "+strings.Join(f.Queries, " "))
		}
	}
	if !slices.Equal(got, want) {
		t.Errorf("the findings are %q, want %q", got, want)
	}
}

func TestCorrectedBindingsAreFound(t *testing.T) {
	for step, c := range map[string]struct{ was, is string }{
		"grouping-aliases": {"s AS a, s AS b FROM t GROUP BY s", "s AS a, s AS b FROM t GROUP BY a, ROLLUP (b)"},
		"float-overflow":   {"max(x) FROM t", "sum(x) FROM t"},
		"infinite-count":   {"count(*) FROM t", "count(extract(month FROM day)) FROM t"},
		"jsonb-zero":       {"to_jsonb(s) FROM t", "s::jsonb FROM t"},
		"numeric-scale":    {"fee FROM t", "coalesce(fee, 0) FROM t"},
		"composite-fields": {"to_json(p::text) FROM t", "to_json(p) FROM t"},
		"hstore-json":      {"to_json(h::text) FROM t", "to_json(h) FROM t"},
		"overloads":        {"pg_catalog.sign(n) FROM t", "sign(n) FROM t"},
		"parsed-casts":     {"s FROM t", "s::hstore FROM t"},
		"icu-case":         {`upper(s COLLATE "C") FROM t`, "upper(s) FROM t"},
	} {
		t.Run(step, func(t *testing.T) {
			was, is := queryTables+"SELECT "+c.was, queryTables+"SELECT "+c.is
			expectQueries(t, queryStore(t, was, is), step+" v")
			expectQueries(t, queryStore(t, is, is))

			unedited := queryStore(t, was, is)
			unedited.Definition.Script = unedited.Plan.Script()
			expectQueries(t, unedited, step+" v")

			edited := queryStore(t, was, is)
			edited.Definition.Script = compileQueries(t, was).Script()
			expectQueries(t, edited)
		})
	}
}

func TestCorrectedConstantIsFoundByTheStoredText(t *testing.T) {
	was, is := queryTables+"SELECT id, text 'ß' FROM t", queryTables+"SELECT id, upper('ß') FROM t"
	s := queryStore(t, was, is)
	s.Definition.Script = s.Plan.Script()
	expectQueries(t, s, "rebound-queries v")

	s = queryStore(t, was, is)
	s.Definition.Script = s.Plan.Script()
	s.Definition.TimeZone = "Europe/Berlin"
	expectQueries(t, s) // the edit of a setting may have changed the digest
}

func TestCheaperBindingKeepsItsPlanOnlyIfItIsUnedited(t *testing.T) {
	const text = queryTables + "SELECT id, count(n) OVER (ORDER BY id ROWS BETWEEN 3 PRECEDING AND 0 FOLLOWING) FROM t"
	withOldDigest := func(is string) *upgrade.Store {
		s := queryStore(t, text, is)
		s.Definition.Query("v").Query = "old"
		return s
	}
	expectQueries(t, withOldDigest(text), "rebound-queries v")

	for is, keeps := range map[string]bool{text: true, strings.Replace(text, "3 PRECEDING", "4 PRECEDING", 1): false} {
		s := withOldDigest(is)
		s.Definition.Script = compileQueries(t, text).Script()
		expectQueries(t, s)
		continued, err := s.Plan.Compile(plan.Choices{QueryPlans: s.Definition.Queries})
		if err != nil {
			t.Fatal(err)
		}
		if got := continued.Definition.Query("v").Query == "old"; got != keeps {
			t.Errorf("the stored plan is kept: %t, want %t", got, keeps)
		}
	}
}

// rewriteStored changes each node of the stored plan of a query.
func rewriteStored(t *testing.T, s *upgrade.Store, query string, f func(*algebra.Node) *algebra.Node) {
	t.Helper()
	stored := s.Definition.Query(query)
	root, err := algebra.Inspect(stored.Plan)
	if err != nil {
		t.Fatal(err)
	}
	rewritten, err := algebra.Marshal(root.Rewrite(f))
	if err != nil || bytes.Equal(rewritten, stored.Plan) {
		t.Fatalf("the plan has not changed (%v):\n%s", err, root)
	}
	stored.Plan = rewritten
}

// without returns a function for rewriteStored that clears the scalar.Expr.N of an operation.
func without(op scalar.Op) func(*algebra.Node) *algebra.Node {
	return func(n *algebra.Node) *algebra.Node {
		return n.WithExpressions(func(e *scalar.Expr) *scalar.Expr {
			return e.Rewrite(func(x *scalar.Expr) *scalar.Expr {
				if x.Op == op {
					x.N = 0
				}
				return x
			})
		})
	}
}

func reversedConditions(n *algebra.Node) *algebra.Node {
	if n.Op == algebra.Filter {
		n.Exprs = slices.Clone(n.Exprs)
		slices.Reverse(n.Exprs)
	}
	return n
}

// ledgerOf gives a store a ledger with one entry.
type ledgerOf struct {
	upgrade.Reader
	entry txstate.Entry
}

func (l ledgerOf) Ledger() (first, last batch.Txid) { return l.entry.Txid, l.entry.Txid }
func (l ledgerOf) Store() txstate.Store             { return entryOf{l.Reader.Store(), l.entry} }

type entryOf struct {
	txstate.Store
	entry txstate.Entry
}

func (e entryOf) Entries(context.Context, batch.Txid, batch.Txid) iter.Seq2[txstate.Entry, error] {
	return func(yield func(txstate.Entry, error) bool) { yield(e.entry, nil) }
}

func TestNeedlessFailuresAreFoundOnlyIfARowMayHaveFailed(t *testing.T) {
	for step, c := range map[string]struct {
		query string
		age   func(*algebra.Node) *algebra.Node
	}{
		"time-margins":    {"SELECT id, at + interval '1 day' FROM t", without(scalar.Apply)},
		"condition-order": {"SELECT id FROM t WHERE s::int > 1 AND n = 1", reversedConditions},
	} {
		for name, ledger := range map[string]struct {
			entry   txstate.Entry
			isFound bool
		}{
			"no failure": {txstate.Entry{Txid: 1}, false},
			"skipped":    {txstate.Entry{Txid: 1, Counts: txstate.Counts{Rejected: 1}}, true},
			"filled":     {txstate.Entry{Txid: 1, Reset: true}, true},
			"trimmed":    {txstate.Entry{Txid: 2}, true},
		} {
			t.Run(step+"/"+name, func(t *testing.T) {
				text := "SET on_bad_record = 'skip';" + queryTables + c.query
				ledger.entry.Semantics = txstate.Semantics9
				s := queryStore(t, text, text)
				s.DB = ledgerOf{s.DB, ledger.entry}
				unaffected := *s
				unaffected.Definition = new(*s.Definition)
				expectQueries(t, &unaffected)

				rewriteStored(t, s, "v", c.age)
				if ledger.isFound {
					expectQueries(t, s, step+" v")
				} else {
					expectQueries(t, s)
				}
			})
		}
	}
}

func TestFaultsThatLeaveNoTraceAreFound(t *testing.T) {
	unordered := func(n *algebra.Node) *algebra.Node {
		n.KeepsOrder = false
		return n
	}
	for step, c := range map[string]struct {
		query string
		age   func(*algebra.Node) *algebra.Node
	}{
		"hidden-time-margins":     {"SELECT id FROM t WHERE at + interval '1 day' > now()", without(scalar.Apply)},
		"oversized-join-operands": {"SELECT a.id, b.n FROM t a JOIN t b ON b.id < repeat(a.s, 2)::int", without(scalar.Try)},
		"unstored-sort-keys":      {"SELECT id FROM t ORDER BY n", unordered},
	} {
		t.Run(step, func(t *testing.T) {
			text := queryTables + c.query
			expectQueries(t, queryStore(t, text, text))
			s := queryStore(t, text, text)
			rewriteStored(t, s, "v", c.age)
			expectQueries(t, s, step+" v")
		})
	}
}

func TestSortedCopyThatFailsOnLargeKeys(t *testing.T) {
	const text = queryTables + "SELECT id FROM t ORDER BY s || s"
	for _, rejected := range []int64{0, 1} {
		s := queryStore(t, text, text)
		s.DB = ledgerOf{s.DB, txstate.Entry{Txid: 1, Semantics: txstate.Semantics9, Counts: txstate.Counts{Rejected: rejected}}}
		name := s.Plan.Definition.Parts["v"][0]
		i := slices.IndexFunc(s.Plan.QueryHistory, func(h plan.QueryHistory) bool { return h.Name == name })
		s.Definition.Query(name).Query = s.Plan.QueryHistory[i].Equivalents()[1]
		rewriteStored(t, s, name, func(n *algebra.Node) *algebra.Node {
			return n.WithExpressions(func(e *scalar.Expr) *scalar.Expr {
				if e.Op == scalar.Try {
					return e.Args[0]
				}
				return e
			})
		})
		if rejected > 0 {
			expectQueries(t, s, "oversized-sort-keys "+name)
			continue
		}
		expectQueries(t, s)
		if stored := s.Definition.Query(name); stored.Current == "" || !s.Plan.HasQuery(*stored) {
			t.Error("the stored plan is not recognized")
		}
	}
}

func TestOutlivedPlansAreFoundUnlessAnEditOutdatesThem(t *testing.T) {
	const was = queryTables + `SELECT s, count(*) AS c, sum(100 / n) FROM t GROUP BY s;
		CREATE MATERIALIZED VIEW reader AS SELECT sum(c) FROM v`
	is := strings.Replace(was, "/ n", "/ nullif(n, 0)", 1)
	expectQueries(t, queryStore(t, was, is))

	s := queryStore(t, is, is)
	*s.Definition.Query("reader") = *compileQueries(t, was).Definition.Query("reader")
	expectQueries(t, s, "outlived-plans reader")

	s = queryStore(t, is, is)
	s.Definition.KeptPlans = map[string]string{"reader": "stopped"}
	expectQueries(t, s, "outlived-plans reader")
	if s.Definition.KeptPlans != nil {
		t.Error("the definition still lists the plan")
	}
}
