//go:build realsql

package sqlsink

import (
	"testing"

	"github.com/tridentd/tridentd/internal/client/sinkport"
)

func TestACreatedTableShowsTheScaleOfTheQuery(t *testing.T) {
	p := server(t)
	for table, c := range map[string]struct{ typ, value, query string }{
		"padded":   {"numeric", `"2.5"`, "sum(2.5::numeric(8,2))"},
		"whole":    {"numeric", `"-3"`, "sum(-3::numeric(8,2))"},
		"longer":   {"numeric", `"2.125"`, "2.125"},
		"nan":      {"numeric", `"NaN"`, "'NaN'::numeric"},
		"elements": {"numeric[]", `["2.5",null,"1"]`, "'{2.5,NULL,1}'::numeric(8,2)[]"},
		"empty":    {"numeric[]", `[]`, "'{}'::numeric[]"},
		"absent":   {"numeric[]", `null`, "NULL"},
	} {
		s := p.sink(t, table, []string{"k"}, "k", "v")
		s.cfg.Sink = table
		s.cfg.Create = true
		s.cfg.Types = map[string]FieldType{"k": {Postgres: "numeric"}, "v": {Postgres: c.typ}}
		scaled := sinkport.Type{Scaled: true, Scale: 2}
		abilities{s}.SetForm(sinkport.Form{Types: map[string]sinkport.Type{"k": scaled, "v": scaled}})
		_, err := s.Claim(t.Context(), 1)
		must(t, err)
		deliver(t, s, output(1, `{"k":"1.5","v":`+c.value+`}`))
		p.expect(t, "SELECT (k, v)::text FROM "+table, p.rows(t, "SELECT (1.5, "+c.query+")::text"))
	}
}
