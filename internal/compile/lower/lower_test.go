package lower_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/tridentd/tridentd/internal/compile/lower"
	"github.com/tridentd/tridentd/internal/compile/planner"
	"github.com/tridentd/tridentd/internal/compile/rel"
	"github.com/tridentd/tridentd/internal/compile/rel/reltest"
)

// pipeline is a plan with the tables customers and orders, to which queries are added.
type pipeline struct {
	*lower.Lowerer
	t *testing.T
}

func newPipeline(t *testing.T) pipeline {
	b, all := new(reltest.Builder), map[string]lower.Table{}
	add := func(name string, columns ...string) {
		rows := b.Latest(name, b.Scan(name, columns...), columns[0], columns[1:]...)
		all[name] = lower.Table{Node: rows.Node, Columns: map[string]rel.Column{}}
		for _, c := range rows.Columns {
			all[name].Columns[c.Name] = c
		}
	}
	add("customers", "id")
	add("orders", "id", "customer", "amount")
	return pipeline{lower.New(b, all), t}
}

func (p pipeline) add(query string) *lower.Result {
	p.t.Helper()
	q := bind(p.t, query)
	root, err := planner.Plan(q.Root, q.IDs)
	if err != nil {
		p.t.Fatal(err)
	}
	var names []string
	for _, c := range q.Columns {
		names = append(names, c.Name)
	}
	return p.Query(root, names, "view v")
}

// states returns the names of the states that the queries have together.
func states(t *testing.T, queries ...string) (all []string) {
	t.Helper()
	p := newPipeline(t)
	for _, query := range queries {
		p.add(query)
	}
	for _, op := range p.Operators {
		all = append(all, op.Base().State.Name)
	}
	return all
}

const revenue = "SELECT customer, sum(amount) FROM orders WHERE amount > 0 GROUP BY customer"

// A new name starts an empty state. An old name continues the stored rows, so it must mean the same.
func TestAStateIsNamedAfterWhatItComputes(t *testing.T) {
	for _, c := range []struct {
		query string
		same  bool
	}{
		{"SELECT sum(o.amount) AS total, o.customer AS buyer FROM orders o WHERE o.amount > 0 GROUP BY 2", true},
		{revenue + " HAVING sum(amount) > 5", true},
		{strings.Replace(revenue, "> 0", "> 1", 1), false},
		{strings.Replace(revenue, "sum(amount)", "sum(id)", 1), false},
		{strings.Replace(revenue, "sum(amount)", "max(amount)", 1), false},
		{strings.Replace(revenue, "sum(amount)", "sum(amount), count(*)", 1), false},
	} {
		if same := slices.Equal(states(t, c.query), states(t, revenue)); same != c.same {
			t.Errorf("%s has the same state: %t", c.query, same)
		}
	}
}

func TestAddingAQueryChangesNoStateOfAnother(t *testing.T) {
	const join = " FROM orders o JOIN customers c ON c.id = o.customer"
	narrow, wide := "SELECT o.id"+join, "SELECT o.id, amount"+join
	if got, want := states(t, wide, narrow), slices.Concat(states(t, wide), states(t, narrow)); !slices.Equal(got, want) {
		t.Errorf("together the queries have the states %v, and alone %v", got, want)
	}
	if got := states(t, narrow, "SELECT o.id + 1 AS next"+join); len(got) != 1 {
		t.Errorf("queries that need the same columns of a join have the states %v", got)
	}
}

func TestEqualPartsOfAQueryShareAnOperator(t *testing.T) {
	p := newPipeline(t)
	r := p.add(`SELECT customer, min(amount) FROM orders GROUP BY 1
		UNION ALL SELECT customer, max(amount) FROM orders GROUP BY 1`)
	if len(p.Operators) != 1 || len(r.Paths) != 2 {
		t.Fatalf("there are %d operators and %d paths, want 1 and 2:\n%s", len(p.Operators), len(r.Paths), strings.Join(r.Tree, "\n"))
	}
	a := p.Operators[0].(*rel.Aggregate)
	for i, fn := range []string{"min", "max"} {
		at := slices.IndexFunc(a.Values, func(v rel.Value) bool { return v.Fn == fn })
		if at < 0 || r.Paths[i].Columns[1].ID != a.Results[1+at].ID {
			t.Errorf("path %d does not read the %s of %v", i, fn, a.Values)
		}
	}
}

func TestJoins(t *testing.T) {
	const pairs, rows = "SELECT o.id, c.id AS c FROM orders o ", "SELECT id FROM orders o "
	for _, c := range []struct{ query, want string }{
		{pairs + "JOIN customers c ON c.id = customer", "pairs [false false]"},
		{pairs + "LEFT JOIN customers c ON c.id = customer", "pairs [true false]"},
		{pairs + "FULL JOIN customers c ON c.id = customer", "pairs [true true]"},
		{pairs + "JOIN orders c ON c.amount IS NOT DISTINCT FROM o.customer", "pairs [false false], nulls match"},
		{rows + "WHERE customer IN (SELECT id FROM customers)", "semi [false false]"},
		{rows + "WHERE NOT EXISTS (SELECT FROM customers WHERE id = o.customer)", "unmatched [true false]"},
	} {
		p := newPipeline(t)
		p.add(c.query)
		j := p.Operators[len(p.Operators)-1].(*rel.Join)
		emits := "unmatched"
		if j.Pairs {
			emits = "pairs"
		} else if j.Semi {
			emits = "semi"
		}
		got := fmt.Sprint(emits, " ", j.Outer)
		if !j.NullsDistinct {
			got += ", nulls match"
		}
		if got != c.want {
			t.Errorf("%s: got %s, want %s", c.query, got, c.want)
		}
	}
}

func TestAViewIsKeyedByItsLeadingColumns(t *testing.T) {
	for query, want := range map[string]string{
		"SELECT id, amount FROM orders":           "id",
		"SELECT amount, id, customer FROM orders": "amount id",
		"SELECT amount, customer FROM orders":     "amount customer",
		"SELECT count(*) FROM orders":             "",
		revenue:                                   "customer",
	} {
		p := newPipeline(t)
		var key []string
		for _, f := range p.Store(p.add(query)).Key {
			key = append(key, f.Name)
		}
		if got := strings.Join(key, " "); got != want {
			t.Errorf("%s: the key is %q, want %q", query, got, want)
		}
	}
}
