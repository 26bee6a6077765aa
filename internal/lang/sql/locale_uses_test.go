package sql

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/tridentd/tridentd/internal/compile/lower"
	"github.com/tridentd/tridentd/internal/lang/sql/sqlfile"
)

const localeTable = `CREATE TABLE t (id int PRIMARY KEY, at timestamptz, s text, loud text GENERATED ALWAYS AS (upper(s)) STORED)
	WITH (connector = 'postgres');`

func readValid(t *testing.T, text string) *sqlfile.File {
	t.Helper()
	file := sqlfile.Read("", text, nil, nil)
	if len(file.Errors) > 0 {
		t.Fatalf("%s: %v", text, file.Errors[0])
	}
	return file
}

func TestWhichQueriesDependOnTheLocale(t *testing.T) {
	layered := "CREATE VIEW v0 AS SELECT at::date AS d FROM t;"
	for i := range 20 {
		layered += fmt.Sprintf("CREATE VIEW v%d AS TABLE v%d UNION TABLE v%[2]d;", i+1, i)
	}
	for _, c := range []struct {
		before, query   string
		zone, caseRules bool
	}{
		{query: "SELECT at, s, extract(epoch FROM at) FROM t"},
		{query: "SELECT id FROM t WHERE at > now() - interval '1 hour'"},
		{query: "SELECT id FROM t WHERE at > '2026-01-01'", zone: true},
		{query: "SELECT id FROM t WHERE at > current_date", zone: true},
		{query: "SELECT to_jsonb(at) FROM t", zone: true},
		{query: "SELECT loud FROM t", caseRules: true},
		{query: "SELECT id FROM t ORDER BY lower(s)", caseRules: true},
		{before: "SET lc_ctype = 'C';", query: `SELECT id FROM t WHERE s ~ '\ya'`, caseRules: true},
		{query: "WITH RECURSIVE r AS (SELECT s FROM t UNION SELECT lower(s) FROM r) TABLE r", caseRules: true},
		{query: "WITH RECURSIVE r AS (SELECT now() AS at UNION SELECT date_trunc('day', at) FROM r) TABLE r", zone: true},
		{before: layered, query: "TABLE v20", zone: true},
		{before: "SET timezone = 'Pacific/Chatham';", query: "SELECT date_trunc('day', at) FROM t", zone: true},
	} {
		text := localeTable + c.before + "CREATE MATERIALIZED VIEW v AS " + c.query
		uses := newLocaleUses(sqlfile.Source{Text: text}, readValid(t, text).Locale)
		zone, caseRules := slices.Contains(uses.zone(), "v"), slices.Contains(uses.caseRules(), "v")
		if zone != c.zone || caseRules != c.caseRules {
			t.Errorf("%s depends on the zone: %t, and on the case rules: %t", c.query, zone, caseRules)
		}
	}
}

func TestTheCaseRulesOfICUChangeTheDigest(t *testing.T) {
	for _, expression := range []string{
		"lower(s)", "initcap(s)", "upper('ß')", "loud", "s ILIKE 'a%'", "s ILIKE ANY (ARRAY[s])",
		"s::citext = 'a'", "s::citext IN ('a', 'b')", "nullif(s::citext, 'a')", "count(DISTINCT s::citext)", "DISTINCT s::citext",
		`s ~ '\s'`, `regexp_matches(s, '\d')`, `regexp_split_to_table(s, '\s')`, `s SIMILAR TO '\d'`,
	} {
		text := "SET lc_ctype = 'C.UTF-8';" + localeTable + "CREATE MATERIALIZED VIEW v AS SELECT " + expression + " FROM t;"
		stored := lower.Fingerprint(readValid(t, text).Views[0].Bound.Root)
		bound := readValid(t, text+"SET lc_collate = 'de-x-icu'").Views[0].Bound
		if lower.Fingerprint(bound.Root) == stored {
			t.Errorf("%s has the digest that it has under the case rules of the C library", expression)
		}
		ofLibc := strings.Replace(text, "C.UTF-8", "en_US.UTF-8", 1) + "SET lc_collate = 'de-x-icu'"
		if lower.Fingerprint(readValid(t, ofLibc).Views[0].Bound.Root) != stored {
			t.Errorf("%s must keep the stored digest under the case rules of the C library", expression)
		}
	}
}
