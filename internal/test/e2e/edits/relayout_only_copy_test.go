package edits

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"
)

func TestAStartDeletesNoAggregateInYAML(t *testing.T) {
	t.Parallel()
	older, newer := plain.with("total: sum(x)"), plain.with("total: sum(x), high: max(x)")
	j := newJob(t, "shop.yaml", newer)
	j.run()
	j.edit(older)
	code, _, log := j.try("run", "--until", "caught-up", "--listen", "off")
	declaration := regexp.MustCompile(`migration: \{.*?\}`).FindString(log)
	if code != 4 || declaration == "" || !strings.Contains(log, "totals would lose the stored values") {
		t.Fatalf("status %d\n%s", code, log)
	}
	j.edit(newer)
	j.run()
	j.equals(newer, "totals")

	j.edit(older + declaration)
	j.run()
	j.equals(older, "totals")
}

func TestAnAutomaticChangeSavesWhatItDeletes(t *testing.T) {
	t.Parallel()
	const total = "SELECT k, sum(x) AS total FROM orders GROUP BY k"
	for name, c := range map[string]struct {
		before  string
		deletes bool
	}{
		"an aggregate": {"SELECT k, sum(x) AS total, max(y) FROM orders GROUP BY k", true},
		"a branch":     {total + " UNION ALL SELECT y, sum(x) FROM orders GROUP BY y", true},
		"a condition":  {total + " HAVING sum(x) > 100", false},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			j := newJob(t, "shop.sql", fmt.Sprintf(sqlPipeline, c.before))
			j.run()
			want := j.rows("totals")
			j.edit(fmt.Sprintf(sqlPipeline, total))
			code, out, log := j.try("migrate")
			saved := regexp.MustCompile(`migration-txid-\S+`).FindString(out + log)
			warns := strings.Contains(out+log, "deletes stored values of")
			if code != 0 || (saved != "") != c.deletes || warns != c.deletes {
				t.Fatalf("status %d\n%s%s", code, out, log)
			}
			if !c.deletes {
				return
			}
			j.edit(fmt.Sprintf(sqlPipeline, c.before))
			j.do("savepoint restore", saved, "--replace")
			if got := j.rows("totals"); !slices.Equal(got, want) {
				t.Errorf("the savepoint has %q, want %q", got, want)
			}
		})
	}
}

func TestAReaderOfAReplacedAggregateInYAML(t *testing.T) {
	t.Parallel()
	for name, after := range map[string]string{
		"another function": "n: count(), total: min(y)",
		"another column":   "total: count()",
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			j := newJob(t, "shop.yaml", plain.with("n: count(), total: sum(x)"))
			j.run()
			j.deleteInput()
			j.edit(plain.with(after))
			if _, out, log := j.try("migrate", "--accept"); !strings.Contains(out+log, "--rebuild overall") {
				t.Errorf("no warning names the reader:\n%s%s", out, log)
			}
			j.run() // it changes every group
			j.equals(plain.with(strings.ReplaceAll(after, "(y)", "(y1)")), "totals", "overall")
		})
	}
}

func TestAnEditLeavesTheRowsOfARemovedViewWithItsQuery(t *testing.T) {
	t.Parallel()
	const (
		all   = "SELECT k, sum(x) AS total FROM orders GROUP BY k"
		large = "SELECT k, sum(x) AS total FROM orders WHERE x > 400 GROUP BY k"
		view  = "CREATE MATERIALIZED VIEW large AS " + large + ";"
	)
	first := fmt.Sprintf(sqlPipeline, all) + view
	j := newJob(t, "shop.sql", first)
	j.run()
	j.deleteInput()
	j.edit(fmt.Sprintf(sqlPipeline, all))
	j.run()
	j.deleteInput()
	j.edit(fmt.Sprintf(sqlPipeline, large))
	j.accept()
	j.edit(fmt.Sprintf(sqlPipeline, large) + view)
	j.isRefused("--accept")
	j.do("migrate", "--accept", "--accept-loss", "large")
	j.run()
	j.equals(strings.Replace(first, "x > 400", "x > 400 AND round <> 1", 1), "large")
}
