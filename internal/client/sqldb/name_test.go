package sqldb

import "testing"

func TestQuote(t *testing.T) {
	for name, want := range map[string]string{
		`orders`:          `"orders"`,
		`Sales.Order`:     `"Sales"."Order"`,
		`"Sales"."Order"`: `"Sales"."Order"`,
		`sales."v1.2"`:    `"sales"."v1.2"`,
		`"a.""b""".c`:     `"a.""b"""."c"`,
		`size 5"`:         `"size 5"""`,
		`"a"b`:            `"""a""b"`,
		`"a".`:            `"a".""`,
	} {
		if got := Quote(name); got != want || Quote(got) != got {
			t.Errorf("Quote(%s) = %s, and then %s; want %s", name, got, Quote(got), want)
		}
	}
}
