package sqlsink

import (
	"testing"

	"github.com/tridentd/tridentd/internal/client/sinkport"
)

func TestWhichColumnsSuitAType(t *testing.T) {
	inSQL := func(name string) sinkport.Type { return sinkport.Type{Postgres: name} }
	for _, c := range []struct {
		values         sinkport.Type
		column         string
		added, retyped bool // whether it suits
	}{
		{inSQL("integer"), "bigint", true, true},
		{inSQL("bigint"), "integer", true, false},
		{inSQL("numeric"), "bigint", false, false},
		{sinkport.Type{Postgres: "numeric", Scaled: true}, "bigint", true, false},
		{inSQL("numeric(8,3)"), "numeric(12,2)", true, false},
		{inSQL("numeric(8,2)"), "numeric(12,2)", true, true},
		{inSQL("double precision"), "numeric(12,2)", true, true},
		{inSQL("text"), "bigint", false, false},
		{inSQL("text"), "uuid", true, false},
		{inSQL("text"), "character varying(5)", true, false},
		{inSQL("bigint"), "text", true, true},
		{inSQL("bigint[]"), "bigint", false, false},
		{inSQL("boolean"), "date", false, false},
		{inSQL("timestamptz"), "date", true, true},
		{inSQL("jsonb"), "integer", true, true},
		{sinkport.Type{Kind: "float"}, "bigint", true, false},
		{sinkport.Type{Kind: "decimal"}, "numeric(12,2)", true, true},
	} {
		s, have := new(Sink), Column{Type: c.column}
		added, retyped := s.suits(have, c.values, false), s.suits(have, c.values, true)
		if added != c.added || retyped != c.retyped {
			t.Errorf("%+v: got %t and %t", c, added, retyped)
		}
	}
}
