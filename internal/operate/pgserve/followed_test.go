package pgserve

import (
	"slices"
	"testing"

	"github.com/tridentd/tridentd/internal/lang/sql/parse"
	"github.com/tridentd/tridentd/internal/runtime/query"
)

func TestAQueryWaitsForTheDefinitionsThatItUses(t *testing.T) {
	all := []string{"reports.top", query.OtherDefinitions}
	for text, want := range map[string][]string{
		"SELECT 1::int, 1::int8, 'a'::text, NULL::date, NULL::jsonb, NULL::uuid, NULL::timestamptz FROM other": nil,

		"TABLE pg_settings":                 nil,
		"TABLE top":                         {"reports.top"},
		"TABLE pg_index":                    all,
		"TABLE pg_catalog.pg_enum":          {query.OtherDefinitions},
		"SELECT NULL::mood":                 {query.OtherDefinitions},
		"SELECT NULL::reports.mood[]":       {query.OtherDefinitions},
		"SELECT 'mood'::pg_catalog.regtype": {query.OtherDefinitions},
	} {
		file, mistakes := parse.Verbatim("query", text)
		if len(mistakes) > 0 {
			t.Fatal(mistakes[0])
		}
		got := new(session).readBy(&command{node: file.Statements[0].Stmt}, all)
		if !slices.Equal(got, want) {
			t.Errorf("%s waits for %q, want %q", text, got, want)
		}
	}
}
