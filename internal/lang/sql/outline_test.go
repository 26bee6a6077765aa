package sql

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/tridentd/tridentd/internal/lang/pipeline"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/compute"
)

const outlinedFile = `SET on_bad_record = 'fail_view';
CREATE TABLE users (id int PRIMARY KEY, name text) WITH (connector = 'file', paths = 'u', format = 'json');
CREATE TABLE orders (who int, amount numeric(12,2)) WITH (connector = 'file', paths = 'o', format = 'json');
CREATE VIEW named AS SELECT name, amount FROM orders JOIN users ON id = who;
CREATE MATERIALIZED VIEW spent (name, total) AS
  SELECT name, sum(amount) FROM named GROUP BY name; -- a comment
CREATE MATERIALIZED VIEW best AS WITH s AS (SELECT * FROM spent) SELECT * FROM s ORDER BY total DESC LIMIT 3;
CREATE INDEX by_total ON spent (total);
CREATE TABLE copied WITH (connector = 'sqlite', path = 'as.db', table = 't') AS SELECT * FROM users;
CREATE VIEW names AS SELECT name FROM users;`

func outlinedPlan(t *testing.T) *plan.Plan {
	t.Helper()
	p, err := Parse("dir/p.sql", []byte(outlinedFile), pipeline.Options{Dir: t.TempDir()})
	if err != nil {
		t.Fatal(err)
	}
	pl, err := p.Compile()
	if err != nil {
		t.Fatal(err)
	}
	return pl
}

func TestOutlineListsTheRelationsOfTheFile(t *testing.T) {
	var got []string
	for _, r := range outlinedPlan(t).Outline.Relations {
		got = append(got, fmt.Sprintf("%d %s %s %s %v stored=%t readable=%t: %s",
			r.Line, r.Kind, r.Name, r.Connector, r.Reads, r.Stored, r.Unreadable == "", r.Query))
	}
	want := []string{
		"2 table users file [] stored=true readable=true: ",
		"3 table orders file [] stored=false readable=false: ",
		"4 view named  [orders users] stored=false readable=false: SELECT name, amount FROM orders JOIN users ON id = who",
		"5 materialized view spent  [named] stored=true readable=true: SELECT name, sum(amount) FROM named GROUP BY name",
		"7 materialized view best  [spent] stored=true readable=true: " +
			"WITH s AS (SELECT * FROM spent) SELECT * FROM s ORDER BY total DESC LIMIT 3",
		"9 sink copied sqlite [users] stored=false readable=false: SELECT * FROM users",
		"10 view names  [users] stored=false readable=true: SELECT name FROM users",
	}
	if !slices.Equal(got, want) {
		t.Errorf("got\n%s\nwant\n%s", strings.Join(got, "\n"), strings.Join(want, "\n"))
	}
}

func TestOutlineLabelsEveryExchangeAndState(t *testing.T) {
	pl := outlinedPlan(t)
	var labels []string
	for _, e := range pl.Exchanges {
		labels = append(labels, pl.Outline.Label(e.Name))
	}
	for _, s := range compute.SchemasOf(pl) {
		if !strings.HasPrefix(s.Name, "_") {
			labels = append(labels, pl.Outline.Label(s.Name))
		}
	}
	slices.Sort(labels)
	want := []string{
		"sink copied", "table users", "the GROUP BY in views spent and best", "the ORDER BY with LIMIT in view best",
		"the index by_total in view spent", "the join of orders and users in views spent and best", "view best", "view spent",
	}
	if got := slices.Compact(labels); !slices.Equal(got, want) {
		t.Errorf("got %q\nwant %q", got, want)
	}
}
