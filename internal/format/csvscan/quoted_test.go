package csvscan

import (
	"fmt"
	"testing"
)

func TestQuoted(t *testing.T) {
	for _, c := range []struct {
		dialect      Dialect
		record, want string
	}{
		{Dialect{}, ``, "[false]"},
		{Dialect{}, `,"",`, "[false true false]"},
		{Dialect{}, `"a"",""",,"""",x`, "[true false true false]"},
		{Dialect{Trim: true, Separator: ';'}, ` "a;" ; ;""`, "[true false true]"},
		{Dialect{Quotes: BareQuotes}, `5",""`, "[false true]"},
		{Dialect{Quotes: NoQuotes}, `",""`, "[false false]"},
		{Dialect{Backslash: true}, `"a\",",b\,\"c,""`, "[true false true]"},
	} {
		fields, _, err := c.dialect.Split([]byte(c.record), nil, nil)
		got := c.dialect.Quoted([]byte(c.record), nil)
		if err != nil || len(fields) != len(got) || fmt.Sprint(got) != c.want {
			t.Errorf("%s: %v for the fields %q (%v), want %s", c.record, got, fields, err, c.want)
		}
	}
}
