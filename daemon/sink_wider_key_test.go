package daemon_test

import (
	"maps"
	"slices"
	"testing"

	"github.com/tridentd/tridentd/internal/test/e2e"
)

func TestAWiderKeyInKafka(t *testing.T) {
	t.Parallel()
	b := e2e.FakeBrokers(t)
	b.Topic("one", 1)
	b.Topic("two", 1)
	e2e.WidenKeys(t, brokersSetting(b), "connector = 'kafka', topic = 'one'", "connector = 'kafka', topic = 'two'")
	for topic, want := range map[string][]string{
		"one": {"4", "7"},
		"two": {`{"k":"4","shop":"south"}`, `{"k":"7","shop":"north"}`},
	} {
		if got := slices.Sorted(maps.Keys(lastValues(b, topic))); !slices.Equal(got, want) {
			t.Errorf("topic %s has the keys %q, want %q", topic, got, want)
		}
	}
}

func TestAWiderKeyInSQLite(t *testing.T) {
	t.Parallel()
	const table = "connector = 'sqlite', path = 'out.db', create_table = true, table = "
	j := e2e.WidenKeys(t, "", table+"'one'", table+"'two'")
	outDBHas(j, "SELECT k || ':' || n FROM one ORDER BY 1", "4:2", "7:1")
	outDBHas(j, "SELECT k || shop || n FROM two ORDER BY 1", "4south2", "7north1")
}

func TestAWiderKeyIsRefusedWhileAColumnWithoutATypeHasIntegers(t *testing.T) {
	t.Parallel()
	j := e2e.SalesJob(t, `CREATE TABLE o WITH (connector = 'sqlite', path = 'out.db', table = 'o', key = 'k')
		AS SELECT id AS k, count(*) AS n FROM sales GROUP BY 1;`)
	outDBHas(j, "CREATE TABLE o (k NOT NULL PRIMARY KEY, n integer)")
	j.Run(0)
	j.Replace("id AS k", "id::numeric AS k")
	const remedy = `UPDATE "o" SET "k" = CAST("k" AS TEXT)`
	j.Tells(j.ExitsWith(2, "migrate"), remedy)
	outDBHas(j, remedy)
	j.Succeeds("migrate")
	j.Run(0)
	outDBHas(j, "SELECT k FROM o ORDER BY 1", "1", "2", "3")
}
