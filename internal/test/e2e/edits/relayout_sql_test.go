package edits

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"
)

const sqlPipeline = `
CREATE TYPE size AS ENUM ('s', 'm', 'l');
CREATE TABLE orders (
  round int, k int, x int NOT NULL, y int NOT NULL, gap int, hole int, price numeric(8,2), size size, note varchar(60),
  at timestamptz
) WITH (connector = 'file', paths = 'in-*.jsonl', format = 'json', event_time = 'at', lateness = '0s');
CREATE MATERIALIZED VIEW totals AS %s;
CREATE MATERIALIZED VIEW overall AS SELECT count(*) AS n, sum(total) AS total FROM totals;
CREATE INDEX ON totals (total);
`

var groupings = map[string]string{
	"groups":  "SELECT k, %s FROM orders GROUP BY k",
	"windows": "SELECT window_start, k, %s FROM orders, tumble(at, interval '7 minutes') GROUP BY window_start, k",
}

// layoutVersion is one version of the view totals.
type layoutVersion struct {
	// aggregates is empty if they stay the same. One that is followed by @N counts from round N on.
	aggregates string
	// replace has pairs of texts to replace in the file.
	replace []string
	accept  bool
}

var since = regexp.MustCompile(`@(\d)`)

// runVersions runs a round with each version. judged replaces the last aggregates for the judge, unless it is empty.
func runVersions(t *testing.T, grouping, judged string, versions ...layoutVersion) {
	t.Helper()
	var aggregates string
	var replacer *strings.Replacer
	text := func(aggregates, filter string) string {
		return replacer.Replace(fmt.Sprintf(sqlPipeline, fmt.Sprintf(grouping, since.ReplaceAllString(aggregates, filter))))
	}
	j := newJob(t, "shop.sql", "")
	for i, v := range versions {
		aggregates = cmp.Or(v.aggregates, aggregates)
		replacer = strings.NewReplacer(v.replace...)
		j.edit(text(aggregates, ""))
		if i > 0 {
			j.deleteInput()
			if v.accept {
				j.accept()
			} else {
				j.do("migrate")
			}
		}
		j.run()
	}
	judge := text(cmp.Or(judged, aggregates), " FILTER (WHERE round >= $1)")
	j.equals(strings.ReplaceAll(judge, " NOT NULL", ""), "totals", "overall")
}

const sumOfX = "sum(x) AS total"

var gapNotNull = []string{"gap int", "gap int NOT NULL"}

var wider = []string{
	"k int, x int", "k bigint, x bigint", "(8,2)", "(12,2)", "(60)", "(99), unused text", "('s',", "('xs', 's',",
}

var sqlEdits = map[string]struct {
	versions []layoutVersion
	judged   string
}{
	"an added mean has its own count": {versions: []layoutVersion{
		{aggregates: sumOfX + ", count(*) AS n"},
		{aggregates: "avg(y)@1 AS mean, count(*) AS n, " + sumOfX, accept: true},
		{},
		{aggregates: "avg(y)@1 AS renamed, " + sumOfX, accept: true},
	}},
	"a later mean shares no earlier sum": {versions: []layoutVersion{
		{aggregates: sumOfX},
		{aggregates: sumOfX + ", count(*)@1 AS n", accept: true},
		{aggregates: sumOfX + ", count(*)@1 AS n, avg(x)@2 AS mean", accept: true},
	}},
	"distinct counts": {versions: []layoutVersion{
		{aggregates: "count(DISTINCT note) AS a, " + sumOfX},
		{aggregates: sumOfX, accept: true},
		{aggregates: sumOfX + ", count(DISTINCT y)@2 AS b, count(DISTINCT note)@2 AS a", accept: true},
		{aggregates: sumOfX + ", count(DISTINCT y)@2 AS b", accept: true},
	}},
	"an expression": {
		versions: []layoutVersion{
			{aggregates: sumOfX + ", avg(x) AS mean, sum(y) AS more"},
			{aggregates: sumOfX + ", avg(x * 2) AS mean, sum(y) + coalesce(sum(k), 0) AS more", accept: true},
		},
		judged: sumOfX + ", avg(x * (round + 1)) AS mean, sum(y + k * round) AS more",
	},
	"wider types": {versions: []layoutVersion{
		{aggregates: sumOfX + ", avg(x / 3 + k) AS mean, sum(price) AS paid, min(size) AS low, max(size) AS high, max(note) AS z"},
		{replace: wider},
	}},
	"a label between others": {versions: []layoutVersion{
		{aggregates: sumOfX + ", max(size) AS high, count(*) FILTER (WHERE size = 'l') AS n", replace: []string{"'m', ", ""}},
		{replace: []string{"'m', ", "'xm', 'm', "}},
	}},
	"integers become numerics": {versions: []layoutVersion{
		{aggregates: sumOfX + ", min(x) AS low"},
		{replace: []string{"k int, x int", "k numeric(20), x numeric(20)"}},
	}},
	"integers become numerics of any scale": {versions: []layoutVersion{
		{aggregates: sumOfX + ", avg(x) AS mean, min(x) AS low"},
		{replace: []string{"x int", "x numeric"}},
	}},
	"another scale": {
		versions: []layoutVersion{{aggregates: sumOfX + ", sum(price) AS paid"}, {replace: []string{"(8,2)", "(9,3)"}, accept: true}},
		judged:   sumOfX + ", sum(CASE round WHEN 0 THEN round(price, 2) ELSE price END::numeric(9,3)) AS paid",
	},
	"NOT NULL is added": {versions: []layoutVersion{
		{aggregates: sumOfX + ", count(*) AS n, count(gap) AS known, avg(gap) AS mean"},
		{replace: gapNotNull, accept: true},
		{},
	}},
	"a count that has skipped nulls is not count(*)": {versions: []layoutVersion{
		{aggregates: sumOfX + ", count(gap) AS known"},
		{replace: gapNotNull, accept: true},
		{aggregates: sumOfX + ", count(gap) AS known, count(*)@2 AS n, avg(x)@2 AS mean", replace: gapNotNull, accept: true},
	}},
	"NOT NULL is dropped": {versions: []layoutVersion{
		{aggregates: sumOfX + ", count(*) AS n, avg(hole) AS mean", replace: []string{"hole int", "hole int NOT NULL"}},
		{},
	}},
	"skipped records stay skipped": {
		versions: []layoutVersion{
			{aggregates: "sum(coalesce(gap, 5)) AS total", replace: slices.Concat(gapNotNull, skips)},
			{replace: skips},
		},
		judged: "sum(gap) AS total",
	},
	"next to a median": {versions: []layoutVersion{
		{aggregates: sumOfX + ", min(y) AS low, max(note) AS z, percentile_disc(0.5) WITHIN GROUP (ORDER BY y) AS median"},
		{
			aggregates: sumOfX + ", max(note) AS z, percentile_disc(0.5) WITHIN GROUP (ORDER BY y) AS median, avg(y)@1 AS mean",
			replace:    wider, accept: true,
		},
	}},
}

// skips also removes the key, because the judge would have groups for the skipped records.
var skips = []string{
	"'json'", "'json', on_bad_record = 'skip'", "k, sum", "sum", "GROUP BY k", "", "start, k;", "start;",
}

func TestEditsInSQL(t *testing.T) {
	t.Parallel()
	for name, c := range sqlEdits {
		for kind, grouping := range groupings {
			t.Run(name+" in "+kind, func(t *testing.T) {
				t.Parallel()
				runVersions(t, grouping, c.judged, c.versions...)
			})
		}
	}
}

// A median needs another operator than the other aggregates do.
func TestMedianComesAndGoes(t *testing.T) {
	t.Parallel()
	const others = sumOfX + ", count(*) AS n, max(y) AS high, avg(y::float8) AS mean"
	added := layoutVersion{aggregates: others + ", percentile_disc(0.5) WITHIN GROUP (ORDER BY y)@1 AS median", accept: true}
	runVersions(t, groupings["groups"], "", layoutVersion{aggregates: others}, added)
	runVersions(t, groupings["groups"], "", layoutVersion{aggregates: others}, added, layoutVersion{aggregates: others, accept: true})
}

func TestColumnsOfAViewWithoutGroups(t *testing.T) {
	t.Parallel()
	runVersions(t, "SELECT %s FROM orders", "size, CASE WHEN round > 1 THEN y END AS y, k AS total",
		layoutVersion{aggregates: "k AS total, size"},
		layoutVersion{replace: []string{"k int", "k numeric(12)"}},
		layoutVersion{aggregates: "size, y, k AS total", replace: []string{"k int", "k numeric(12)"}, accept: true})
}

func TestWiderTypeThatChangesAnExpression(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ aggregates, old, edited string }{
		{"sum(x / 2) AS total", "x int", "x numeric(20)"},
		{"sum(x << 30) AS total", "x int", "x bigint"},
		{sumOfX, "x int", "x smallint"},
		{sumOfX + ", max(size) AS high", "'s', 'm', 'l'", "'l', 'm', 's'"},
	} {
		text := fmt.Sprintf(sqlPipeline, fmt.Sprintf(groupings["groups"], c.aggregates))
		j := newJob(t, "shop.sql", text)
		j.run()
		j.deleteInput()
		j.edit(strings.Replace(text, c.old, c.edited, 1))
		j.accept()
	}
}

func TestWiderColumnsOfATable(t *testing.T) {
	t.Parallel()
	text := fmt.Sprintf(sqlPipeline, fmt.Sprintf(groupings["groups"], sumOfX+", avg(y) AS mean, sum(price) AS paid, max(size) AS z"))
	text = strings.NewReplacer("round int", "id int PRIMARY KEY", ", event_time = 'at', lateness = '0s'", "").Replace(text)
	j := newJob(t, "shop.sql", text)
	j.run()
	j.deleteInput()
	text = strings.NewReplacer(
		"id int", "id bigint", "k int", "k bigint NOT NULL", "x int NOT NULL", "x numeric(20)", "(8,2)", "(12,2)",
		"(60)", "(99)", "('s',", "('xs', 's',",
	).Replace(text)
	j.edit(text)
	j.do("migrate")
	j.run()
	j.equals(text, "orders", "totals", "overall")
}
