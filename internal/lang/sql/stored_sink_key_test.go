package sql

import (
	"slices"
	"strings"
	"testing"

	"github.com/tridentd/tridentd/internal/compile/algebra"
	"github.com/tridentd/tridentd/internal/lang/sql/sqlfile"
	"github.com/tridentd/tridentd/internal/plan"
)

// plannedWithKey returns the choices of a store whose release has derived the given key for the only sink of a file.
func plannedWithKey(t *testing.T, file string, key algebra.SinkKey) plan.Choices {
	t.Helper()
	s := new(script).emptyOn(nil)
	source := sqlfile.Source{Name: "p.sql", Text: file, KeepsBytes: func(string) bool { return false }}
	q := &query{Query: source.Read(nil).Sinks[0]}
	if err := s.planWithGivenKey(q, &key, nil); err != nil {
		t.Fatal(err)
	}
	return plan.Choices{QueryPlans: []plan.QueryPlan{q.chosen}}
}

func TestASinkKeepsItsStoredKey(t *testing.T) {
	const head = tenantTables + "CREATE TABLE o WITH (connector = 'sqlite', path = 'out.db', table = 'o'"
	const grouped = ") AS SELECT tenant, count(*) FROM people GROUP BY 1"
	const keyed = ") AS SELECT id, email FROM people"
	numbered := algebra.SinkKey{Kind: algebra.NumberedKey}
	ofFirst := algebra.SinkKey{Kind: algebra.DigestKey, Columns: []int{0}}
	ofBoth := algebra.SinkKey{Kind: algebra.DigestKey, Columns: []int{1, 0}}
	checked := algebra.SinkKey{Kind: algebra.CheckedKey, Columns: []int{0}}
	for name, c := range map[string]struct {
		sink   string
		stored algebra.SinkKey
		edit   []string
		key    string
	}{
		"another kind":        {grouped, numbered, nil, "tridentd_key"},
		"other columns":       {grouped, ofBoth, nil, "tridentd_key"},
		"asked for by now":    {", key = 'tridentd_key'" + keyed, numbered, nil, "tridentd_key"},
		"no longer needed":    {keyed, ofFirst, nil, "tridentd_key"},
		"proven by now":       {", key = 'id'" + keyed, checked, nil, "id"},
		"a new option":        {keyed, ofFirst, []string{") AS", ", key = 'id') AS"}, "id"},
		"a removed option":    {", key = 'id'" + keyed, checked, []string{", key = 'id'", ""}, "id"},
		"fewer columns":       {keyed, ofBoth, []string{"id, email FROM", "id FROM"}, "id"},
		"another primary key": {keyed, ofFirst, []string{" PRIMARY KEY, tenant int", ", tenant int PRIMARY KEY"}, "tridentd_key"},
	} {
		stored := plannedWithKey(t, head+c.sink, c.stored)
		fresh := compileSQL(t, strings.NewReplacer(c.edit...).Replace(head+c.sink))
		got, err := fresh.Compile(stored)
		if err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		if kept := got.Definition.Query("o").Equal(stored.QueryPlans[0]); kept != (c.edit == nil) {
			t.Errorf("%s: the stored plan is kept: %t", name, kept)
		}
		if key := got.Definition.SinkForms["o"].Key; !slices.Equal(key, []string{c.key}) {
			t.Errorf("%s: the key is %v", name, key)
		}
		if !slices.Equal(fresh.Definition.SinkForms["o"].Key, []string{c.key}) && got.Sinks[0] == fresh.Sinks[0] {
			t.Errorf("%s: the connector has the key of a new store", name)
		}
	}

	bySlots := compileSQL(t, head+keyed)
	bySlots.Cluster = new(plan.Cluster)
	bySlots.Sinks[0].BySlots = true
	if _, err := bySlots.Compile(plannedWithKey(t, head+keyed, ofFirst)); err == nil || !strings.Contains(err.Error(), "no longer needs") {
		t.Errorf("a sink whose slots would write another key got the error %v", err)
	}

	asked := choicesOf(compileSQL(t, head+", key = 'tridentd_key'"+keyed))
	if key := compileOn(t, head+keyed, asked).Definition.SinkForms["o"].Key; !slices.Equal(key, []string{"id"}) {
		t.Errorf("without the option that asked for a key, the key is %v", key)
	}
}
