//go:build realsql

package sqlexpr_test

import (
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/tridentd/tridentd/internal/compile/sqlfunc"
)

// An expression that is accepted has the same values in the spelling of pg_get_viewdef.
func TestExpressionsAsPostgresPrintsThem(t *testing.T) {
	g := generator{rand.New(rand.NewPCG(1, 1))}
	j := newJudge(t, g, sqlfunc.Locale{})
	var all []string
	for _, class := range slices.Sorted(maps.Keys(forms)) {
		for _, form := range forms[class] {
			all = append(all, g.fill(form, g.oneOf(unions["any"]), 0))
		}
	}
	for line := range strings.Lines(examples) {
		all = append(all, strings.Split(strings.TrimSpace(line), " ; ")...)
	}
	compared := 0
	for _, text := range all {
		text = "(" + text + ")::text"
		written := j.bind(text)
		if len(written.errs) > 0 {
			continue
		}
		spelling, ok := j.printed(t, text)
		if !ok {
			continue
		}
		compared++
		printed := j.bind(spelling)
		if len(printed.errs) > 0 {
			t.Errorf("%s\n\tis refused as %s: %v", text, spelling, printed.errs[0])
			continue
		}
		if !slices.EqualFunc(j.asText(t, printed.Value, j.rows), j.asText(t, written.Value, j.rows), agree) {
			t.Errorf("%s\n\thas other values as %s", text, spelling)
		}
	}
	if 2*compared < len(all) {
		t.Errorf("only %d of %d expressions are valid", compared, len(all))
	}
}

// printed returns an expression of type text as PostgreSQL prints it. ok is false if PostgreSQL refuses it.
func (j *judge) printed(t *testing.T, text string) (spelling string, ok bool) {
	script := "CREATE TEMP VIEW printed AS SELECT " + text + " AS result FROM sample; " +
		"SELECT pg_get_viewdef('printed'); DROP VIEW printed"
	results, err := j.conn.PgConn().Exec(t.Context(), script).ReadAll()
	if err != nil {
		return "", false
	}
	spelling, _, _ = strings.Cut(string(results[1].Rows[0][0]), " AS result")
	return strings.ReplaceAll(strings.TrimPrefix(spelling, " SELECT"), "sample.", ""), true
}
