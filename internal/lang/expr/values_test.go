package expr

import (
	"strings"
	"testing"

	"github.com/tridentd/tridentd/internal/base/types"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/compile/scalar"
	"github.com/tridentd/tridentd/internal/format/jsonvalue"
)

// TestNestedDataEncodingsAndTimes evaluates each expression over two rows, so that nothing is folded to a constant. A
// result that starts with ! is part of an error.
func TestNestedDataEncodingsAndTimes(t *testing.T) {
	const doc = `{"items":[{"sku":"a","qty":2,"tags":["x"]},{"sku":"b","qty":1}],"m":{"a.b":1,"7":"seven"},"n":1,"zone":"Europe/Paris"}`
	scope := NewScope()
	scope.Set("o", Field{Type: types.Any})
	scope.Set("far", Field{Type: types.Time, Column: 1})
	in := &vec.Rows{N: 2, Cols: []*vec.Column{{}, {}}}
	in.Cols[0].Reset(types.Any.Type, 0)
	in.Cols[1].Reset(types.Time.Type, 0)
	o, err := new(jsonvalue.Decoder).Parse([]byte(doc), new(vec.Arena))
	if err != nil {
		t.Fatal(err)
	}
	for _, row := range [][]value.Value{{{}, at("2026-01-01")}, {o, at("9999-12-31 23:59:59.5")}} {
		for i, v := range row {
			if err := in.Cols[i].AppendValue(v); err != nil {
				t.Fatal(err)
			}
		}
	}
	for _, c := range [][2]string{
		{`o.items[1].sku`, `"b"`},
		{`[o.m["a.b"], o.m[7], o.missing.x, o.items?.[5].sku, o.n?.x]`, `[1,"seven",null,null,null]`},
		{`o.n.x`, `!expected an object, found an int (1)`},
		{`[o.m != nil, "7" in o.m, "8" in o.m, len(o.m) == 2, {a: 2} == {a: o.n * 2.0}]`, `[true,true,false,true,true]`},
		{`o.m < o.m`, `!have no order`},
		{`map(filter(o.items, .qty > o.n), {name: upper(.sku)})`, `[{"name":"A"}]`},
		{`map(o.items, a -> len(filter(o.items, b -> b.qty < a.qty)))`, `[1,0]`},
		{`o.items | map(any(.tags, {# == "x"}))`, `[true,null]`},
		{`[all(o.items, .qty > 0), all(o.items, .tags[0] == "x"), all([], false), any([], true)]`, `[true,false,true,false]`},
		{`map(o.items, 1 % (.qty - 1))`, `!division by zero`},
		{`any(o.n, true)`, `!any() needs a list`},
		{`parse_json(to_json(o)) == o`, `true`},
		{`parse_json(o.zone)`, `!invalid JSON`},
		{`[keys(o.m), values(omit(o, "m.7").m)]`, `[["7","a.b"],[1]]`},
		{`[regex_extract(o.zone, "(x)?/(.)", 2), regex_extract(o.zone, "z")]`, `["P",null]`},
		{`regex_extract_all(o.zone, "[A-Z].")`, `["Eu","Pa"]`},
		{`regex_replace(o.zone, "(?P<a>\\w+)/(\\w+)", "$2_${a} $$1 $")`, `"Paris_Europe $1 $"`},
		{`regex_replace(o.zone, "/", "$1")`, `!no group 1`},
		{`string(from_hex(to_hex(from_base64(to_base64(o.zone)))))`, `"Europe/Paris"`},
		{`from_hex(o.zone)`, `!hexadecimal`},
		{`map(["B88=", "gA", "ALLQXgA=", "/wAAAAAAAAAA"], unscaled_decimal(#, o.n + 1))`, `["19.99","-1.28","30000000","-184467440737095516.16"]`},
		{`[far > timestamp("2262-04-12"), far < timestamp("2026-01-02"), far in [timestamp(0)]]`, `[true,false,false]`},
		{`[min(far, timestamp("0001-01-01")), truncate(far, "1d"), add(far, "-1h")]`, `["0001-01-01T00:00:00Z","9999-12-31T00:00:00Z","9999-12-31T22:59:59.5Z"]`},
		{`[year(far), unix_ms(far), unix_s(far)]`, `[9999,253402300799500,253402300799]`},
		{`add(far, "1s")`, `!outside the years 1 to 9999`},
		{`unix_ns(far)`, `!64-bit`},
		{`truncate(timestamp("2021-03-28T12:00:00Z"), "1d", o.zone)`, `"2021-03-27T23:00:00Z"`},
		{`format_time(parse_time("3/7/2021", "%d/%m/%Y", o.zone), "%F %T %Z, week %V", "Asia/Tokyo")`, `"2021-07-03 07:00:00 JST, week 26"`},
		{`from_zone(to_zone(timestamp_s(o.n), o.zone), "+02:00")`, `"1969-12-31T23:00:01Z"`},
		{`hour(far, o.m[7])`, `!unknown time zone "seven"`},
	} {
		var ctx scalar.Context
		var out vec.Column
		mustCompile(t, c[0], scope).Eval(&ctx, in, nil, &out)
		got := string(value.AppendJSON(nil, out.Value(1)))
		if n := len(ctx.Errs); n > 0 && ctx.Errs[n-1].Row == 1 {
			got = ctx.Errs[n-1].Msg
		}
		if part, fails := strings.CutPrefix(c[1], "!"); fails && !strings.Contains(got, part) || !fails && got != c[1] {
			t.Errorf("%s = %s, want %s", c[0], got, c[1])
		}
	}
}

func TestUsersFunctionsMayHaveTheNamesOfExtraFunctions(t *testing.T) {
	for _, name := range []string{"to_hex", "filter"} {
		custom, err := NewCustom(name, func(a, b string) string { return b + a }, scalar.Pure)
		if err != nil {
			t.Fatal(err)
		}
		functions, _ := scalar.NewFunctions([]*scalar.Custom{custom})
		e, err := Parser{functions}.Parse(name + `("a", "b")`)
		if err != nil {
			t.Fatal(err)
		}
		p, err := compile(e, NewScope())
		if err != nil {
			t.Fatal(err)
		}
		var out vec.Column
		p.Eval(&scalar.Context{}, &vec.Rows{N: 1}, nil, &out)
		if out.Value(0).String() != "ba" {
			t.Errorf("%s gives %s", name, out.Value(0))
		}
	}
}
