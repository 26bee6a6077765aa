package upgrade_test

import (
	"encoding/json"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/test/aged"
	"github.com/tridentd/tridentd/txstate"
)

const oldCaseRules = "SET lc_ctype = 'C';"

// groupedByCase returns a project with the default case rules, whose store has counted one city under those of C. Its input
// is gone.
func groupedByCase(t *testing.T, key, city string) *project {
	text := `SET pipeline = 'p';
		CREATE TABLE orders (city text) WITH (connector = 'file', paths = '*.csv', format = 'csv');
		CREATE MATERIALIZED VIEW cities AS SELECT ` + key + ` AS city, count(*) AS n FROM orders GROUP BY 1;`
	p := newProject(t, "p.sql", oldCaseRules+text)
	p.put("1.csv", "city\n"+city)
	p.run(nil)
	p.must(os.Remove(filepath.Join(p.dir, "1.csv")))
	withoutSetting := aged.Edit(func(stored []byte) any {
		var script plan.Script
		p.must(json.Unmarshal(stored, &script))
		return slices.DeleteFunc(script, func(part plan.ScriptPart) bool { return strings.Contains(part.Text, "lc_ctype") })
	})
	aged.Store(t, filepath.Join(p.dir, "p"), "p", txstate.Semantics9, aged.Members{"script": withoutSetting})
	p.text = text
	return p
}

func TestGroupsThatTheCaseRulesLeaveAloneAreKept(t *testing.T) {
	for _, c := range []struct{ function, before, after string }{
		{"lower", "Oslo", "OSLO"},
		{"lower", "München", "MÜNCHEN"},
		{"upper", "MÜnchen", "münchen"},
		{"initcap", "oslo", "OSLO"},
	} {
		t.Run(c.function+" "+c.before, func(t *testing.T) {
			t.Parallel()
			p := groupedByCase(t, c.function+"(city)", c.before)
			p.put("2.csv", "city\n"+c.after)
			p.run(nil)
			p.expectTotal("", 2, "ascii-case")
		})
	}
}

func TestGroupsThatTheCaseRulesChangeNeedTheOldSetting(t *testing.T) {
	for function, city := range map[string]string{"lower": "MÜNCHEN", "upper": "München", "initcap": "München"} {
		t.Run(function, func(t *testing.T) {
			t.Parallel()
			p := groupedByCase(t, function+"(city)", city)
			p.put("2.csv", "city\n"+strings.ToLower(city[:1])+city[1:])
			p.expectRefusal("SET lc_ctype = 'C'")
			p.text += "SET migration.name = 'case'; SET migration.accept = true;"
			p.expectRefusal()
			p.text = oldCaseRules + p.text
			p.run(nil)
			p.expectTotal("", 2)
		})
	}
}

// These keys are in ASCII, although the case rules change them.
func TestGroupsByAFunctionOfLowerNeedTheOldSetting(t *testing.T) {
	for _, key := range []string{"md5(lower(city))", "upper(md5(lower(city)))", "lower(city) = 'évry'"} {
		t.Run(key, func(t *testing.T) {
			t.Parallel()
			p := groupedByCase(t, key, "Évry")
			p.put("2.csv", "city\nÉVRY")
			p.expectRefusal("SET lc_ctype = 'C'")
			p.text = oldCaseRules + p.text
			p.run(nil)
			p.expectTotal("", 2)
		})
	}
}
