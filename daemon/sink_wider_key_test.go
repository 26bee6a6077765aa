package daemon_test

import (
	"maps"
	"slices"
	"testing"
)

// widenKeys runs two sinks with the given options, whose keys have one and two columns. The key k then becomes a decimal.
// That edit deletes the key 2. Later input moves 5 to 7, and gives 4 a count of 2.
func widenKeys(t *testing.T, settings, one, two string) *job {
	t.Helper()
	j := salesJob(t, settings, "CREATE VIEW v AS SELECT units AS k, shop FROM sales WHERE units > 0 AND shop IS NOT NULL;",
		"CREATE TABLE one WITH ("+one+") AS SELECT k, count(*) AS n FROM v WHERE k IS NOT NULL GROUP BY k;",
		"CREATE TABLE two WITH ("+two+") AS SELECT k, shop, count(*) AS n FROM v WHERE k IS NOT NULL GROUP BY k, shop;")
	j.run(0)
	j.replace("units AS k", "units::numeric AS k")
	j.replace("units > 0", "units > 2")
	j.succeeds("migrate")
	j.run(0)
	j.sells("2", "2,north,jam,7,2026-03-02T15:00:00Z", "4,south,jam,4,2026-03-03T12:00:00Z")
	j.run(0)
	j.succeeds("replay", "--verify")
	return j
}

func TestAWiderKeyInKafka(t *testing.T) {
	t.Parallel()
	b := fakeBrokers(t)
	b.topic("one", 1)
	b.topic("two", 1)
	widenKeys(t, b.setting(), "connector = 'kafka', topic = 'one'", "connector = 'kafka', topic = 'two'")
	for topic, want := range map[string][]string{
		"one": {"4", "7"},
		"two": {`{"k":"4","shop":"south"}`, `{"k":"7","shop":"north"}`},
	} {
		if got := slices.Sorted(maps.Keys(b.compacted(topic))); !slices.Equal(got, want) {
			t.Errorf("topic %s has the keys %q, want %q", topic, got, want)
		}
	}
}

func TestAWiderKeyInSQLite(t *testing.T) {
	t.Parallel()
	const table = "connector = 'sqlite', path = 'out.db', create_table = true, table = "
	j := widenKeys(t, "", table+"'one'", table+"'two'")
	j.outDBHas("SELECT k || ':' || n FROM one ORDER BY 1", "4:2", "7:1")
	j.outDBHas("SELECT k || shop || n FROM two ORDER BY 1", "4south2", "7north1")
}

func TestAWiderKeyIsRefusedWhileAColumnWithoutATypeHasIntegers(t *testing.T) {
	t.Parallel()
	j := salesJob(t, `CREATE TABLE o WITH (connector = 'sqlite', path = 'out.db', table = 'o', key = 'k')
		AS SELECT id AS k, count(*) AS n FROM sales GROUP BY 1;`)
	j.outDBHas("CREATE TABLE o (k NOT NULL PRIMARY KEY, n integer)")
	j.run(0)
	j.replace("id AS k", "id::numeric AS k")
	const remedy = `UPDATE "o" SET "k" = CAST("k" AS TEXT)`
	j.tells(j.exitsWith(2, "migrate"), remedy)
	j.outDBHas(remedy)
	j.succeeds("migrate")
	j.run(0)
	j.outDBHas("SELECT k FROM o ORDER BY 1", "1", "2", "3")
}
