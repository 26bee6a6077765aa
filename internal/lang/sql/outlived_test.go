package sql

import (
	"fmt"
	"strings"
	"testing"
)

// withManySteps makes a query large enough for a layer, without adding operators. It needs a column n.
func withManySteps(query string) string {
	const steps = 32
	text := "WITH w0 AS (" + query + ")"
	for i := range steps {
		text += fmt.Sprintf(", w%d AS (SELECT * FROM w%d WHERE n >= 0)", i+1, i)
	}
	return text + fmt.Sprint(" TABLE w", steps)
}

func TestOutlivedPlans(t *testing.T) {
	const (
		ofTable  = "SELECT k, count(*) AS n, sum(100 / v) AS total, min(w) AS least FROM a GROUP BY k"
		ofStream = "SELECT k, count(*) AS n, sum(100 / v) AS total, min(w) AS least FROM e GROUP BY k"
		join     = "SELECT l.k, r.k AS n, l.v FROM a l JOIN a r ON l.k = r.id"
		sum      = "SELECT sum(n) FROM low"
		joined   = "SELECT sum(n) FROM low JOIN e USING (k)"
		tables   = `CREATE TABLE a (id int PRIMARY KEY, k int, v int, w int) WITH (connector = 'file', paths = 'a', format = 'json');
			CREATE TABLE e (k int, v int, w int) WITH (connector = 'file', paths = 'e', format = 'json');`
	)
	for name, c := range map[string]struct{ low, top, from, to, want string }{
		"a corrected expression":      {ofTable, sum, "/ v", "/ nullif(v, 0)", "outlived"},
		"a wider type":                {ofTable, sum, "w int", "w bigint", "outlived"},
		"another representation":      {ofTable, sum, "w int", "w numeric(9,2)", "outlived"},
		"a column of a join":          {join, sum, "v int", "v text", "outlived"},
		"the other side of a join":    {join, sum, "l.v", "r.v", "outlived"},
		"a column of a union":         {"SELECT k AS n, 1 / v FROM a UNION ALL SELECT k, v FROM a", sum, "1 / v", "v", "outlived"},
		"another aggregate":           {ofTable, sum, "min(w)", "max(w)", "outlived"},
		"an added aggregate":          {ofTable, sum, "AS least", "AS least, max(w)", "kept"},
		"an added one that can fail":  {ofTable, sum, "AS least", "AS least, max(1 / w)", "outlived"},
		"a step after the operators":  {ofTable, sum, "min(w)", "1 / min(w)", "kept"},
		"a view that becomes plain":   {ofTable, sum, "MATERIALIZED VIEW low", "VIEW low", "outlived"},
		"a correction over a stream":  {ofStream, sum, "/ v", "/ nullif(v, 0)", "outlived"},
		"a harmless edit of a stream": {ofStream, sum, "min(w)", "max(v)", "kept"},
		"an addition over a stream":   {ofStream, sum, "AS least", "AS least, max(1 / w)", "outlived"},
		"an addition next to one":     {ofTable, joined, "AS least", "AS least, max(1 / w)", "kept"},
	} {
		for form, low := range map[string]string{
			"copy":  "CREATE MATERIALIZED VIEW low AS " + c.low + ";",
			"layer": "CREATE MATERIALIZED VIEW low AS " + withManySteps(c.low) + ";",
		} {
			t.Run(name+"/"+form, func(t *testing.T) {
				text := tables + low + "CREATE MATERIALIZED VIEW top AS " + c.top
				edited := strings.ReplaceAll(text, c.from, c.to)
				was := compileSQL(t, text)
				if isLayer := len(was.Definition.Layers) > 0; isLayer != (form == "layer") {
					t.Fatalf("the view is not a %s", form)
				}
				is := compileOn(t, edited, choicesOf(was)).Definition
				got, wantPlan := "outlived", compileSQL(t, edited)
				if len(is.Outlived) == 0 {
					got, wantPlan = "kept", was
				}
				if got != c.want {
					t.Errorf("the stored plan is classed as %q, want %q", got, c.want)
				}
				if !is.Query("top").Equal(*wantPlan.Definition.Query("top")) {
					t.Errorf("the reader has the wrong plan for %q", got)
				}
			})
		}
	}
}
