package csvscan

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"
)

func TestQuotesAndEscapes(t *testing.T) {
	backslash, bare, none := Dialect{Backslash: true}, Dialect{Quotes: BareQuotes}, Dialect{Quotes: NoQuotes}
	for _, c := range []struct {
		dialect    Dialect
		text, want string
	}{
		{backslash, `"a\",b",c\,d,\\`, `["a\",b" "c,d" "\\"]`},
		{backslash, "a\\\nb,\"c\"\"\\\\\"", `["a\nb" "c\"\\"]`},
		{backslash, `\N,C:\new`, `["\\N" "C:\\new"]`},
		{backslash, `a\,"b`, "a quote inside"},
		{backslash, `"a\\"b`, "text between"},
		{backslash, "a\\\r", "a backslash with nothing"},
		{Dialect{Backslash: true, Trim: true}, ` a\, , "b" `, `["a," "b"]`},
		{bare, `5" pipe,"a,b",x"y"`, `["5\" pipe" "a,b" "x\"y\""]`},
		{bare, `"Weird Al" Y,1`, "text between"},
		{none, `"Weird Al" Y,"open`, `["\"Weird Al\" Y" "\"open"]`},
		{Dialect{Quotes: NoQuotes, Backslash: true}, `"a\,b,c"`, `["\"a,b" "c\""]`},
	} {
		if got := DecodeDialect(c.dialect.Encode()); got.Quotes != c.dialect.Quotes || got.Backslash != c.dialect.Backslash {
			t.Errorf("%+v is decoded as %+v", c.dialect, got)
		}
		rec, size := Cutter{Dialect: c.dialect}.Cut([]byte(c.text + "\nnext,\"row\"\n"))
		fields, _, err := c.dialect.Split(rec, nil, nil)
		got := fmt.Sprintf("%q", fields)
		if err != nil {
			got = err.Error()
		}
		if size != len(c.text)+1 || !strings.HasPrefix(got, c.want) {
			t.Errorf("%q: %d bytes with %s, want %s", c.text, size, got, c.want)
		}
	}
}

func TestEscapedRecordsAreReadAsWritten(t *testing.T) {
	inQuotes := strings.NewReplacer(`\`, `\\`, `"`, `\"`)
	unquoted := strings.NewReplacer(`\`, `\\`, `"`, `\"`, ",", `\,`, "\n", "\\\n")
	rapid.Check(t, func(t *rapid.T) {
		rows := rapid.SliceOf(rapid.SliceOfN(rapid.StringOf(rapid.RuneFrom([]rune("an,\"\\\n "))), 1, 3)).Draw(t, "rows")
		var data []byte
		for _, row := range rows {
			for _, cell := range row {
				if rapid.Bool().Draw(t, "quoted") {
					data = append(data, `"`+inQuotes.Replace(cell)+`",`...)
				} else {
					data = append(data, unquoted.Replace(cell)+","...)
				}
			}
			data[len(data)-1] = '\n'
		}
		scan := Cutter{Dialect: Dialect{Backslash: true}, Recover: true}
		for _, want := range rows {
			rec, size := scan.Cut(data)
			fields, _, err := scan.Split(rec, nil, nil)
			if err != nil || !slices.EqualFunc(fields, want, func(a []byte, b string) bool { return string(a) == b }) {
				t.Fatalf("%q gives %q, %v; want %q", data, fields, err, want)
			}
			if _, early := scan.Cut(data[:size-1]); early != 0 {
				t.Fatalf("%q ends before its line end", data[:size])
			}
			data = data[size:]
		}
	})
}
