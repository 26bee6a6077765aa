package sql

import (
	"slices"
	"testing"

	"github.com/tridentd/tridentd/internal/change/definition"
	"github.com/tridentd/tridentd/internal/change/plandiff"
	"github.com/tridentd/tridentd/state"
)

func TestARebuildCoversTheOperatorsThatNothingElseUses(t *testing.T) {
	d := definition.Of(compileSQL(t, `
		CREATE MATERIALIZED VIEW low AS
			SELECT country, sum(amount) AS n FROM orders JOIN customers c ON c.id = customer GROUP BY 1;
		CREATE MATERIALIZED VIEW top AS SELECT max(k) FROM (SELECT count(*) AS k FROM low GROUP BY n) counts;
		CREATE VIEW pairs AS SELECT url, a.at FROM clicks a JOIN clicks b USING (url);
		CREATE MATERIALIZED VIEW latest AS SELECT url, max(at) FROM pairs GROUP BY 1;
		CREATE TABLE sent WITH (connector = 'file', dir = 'sent') AS
			SELECT p.url FROM pairs p JOIN clicks c ON c.at = p.at;`))
	var stored []state.Schema
	for _, s := range d.States {
		stored = append(stored, s.Schema)
	}
	without := func(all, some []string) []string {
		return slices.DeleteFunc(slices.Clone(all), func(name string) bool { return slices.Contains(some, name) })
	}
	low, top, latest := d.State("low").Joins, d.State("top").Joins, d.State("latest").Joins
	sent := d.SinkOperators["sent"]
	if d.Sink("sent").State != "" || slices.Equal(without(latest, sent), latest) {
		t.Fatal("the test needs a sink that appends, and shares an operator with a view")
	}
	for _, c := range []struct{ rebuild, want []string }{
		{[]string{"low"}, nil},
		{[]string{"top"}, without(top, low)},
		{[]string{"low", "top"}, top},
		{[]string{"latest"}, without(latest, sent)},
		{plandiff.RebuildNames(&d, &d, sent), slices.Concat(sent, without(latest, sent))},
	} {
		r, err := plandiff.Resolve(d, d, stored, plandiff.Decisions{Rebuild: c.rebuild})
		if err != nil {
			t.Fatal(err)
		}
		got := slices.DeleteFunc(r.Filled, func(name string) bool { return !d.Roles.IsOperator(name) })
		if want := slices.Sorted(slices.Values(c.want)); !slices.Equal(got, want) {
			t.Errorf("a rebuild of %q fills %q, want %q", c.rebuild, got, want)
		}
	}
}
