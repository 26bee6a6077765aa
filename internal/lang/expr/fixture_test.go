package expr

import (
	"cmp"
	"encoding/json"
	"fmt"
	"math"
	"strings"
	"testing"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/decimal"
	"github.com/tridentd/tridentd/internal/base/timefmt"
	"github.com/tridentd/tridentd/internal/base/types"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/compile/scalar"
)

// fixtureField is a field of four rows: an ordinary one, one of nulls, and two of extremes.
type fixtureField struct {
	name string
	typ  types.Type
	rows [4]value.Value
}

var fixture = []fixtureField{
	{"i", types.Int, [4]value.Value{value.IntOf(7), {}, value.IntOf(math.MaxInt64), value.IntOf(-3)}},
	{"j", types.Int, [4]value.Value{value.IntOf(2), {}, value.IntOf(1), value.IntOf(0)}},
	{"f", types.Float, [4]value.Value{value.FloatOf(1.5), {}, value.FloatOf(math.NaN()), value.FloatOf(math.Copysign(0, -1))}},
	{"g", types.Float, [4]value.Value{value.FloatOf(0.25), {}, value.FloatOf(math.Inf(1)), value.FloatOf(-2.5)}},
	{"d", types.Decimal, [4]value.Value{dec("19.90"), {}, dec("123456789012345678901234567890"), dec("-0.05")}},
	{"e", types.Decimal, [4]value.Value{dec("2"), {}, dec("0.1"), dec("0")}},
	{"s", types.String, [4]value.Value{value.StringOf("Hello World"), {}, value.StringOf("Grüße, ÄÖ"), value.StringOf("")}},
	{"w", types.String, [4]value.Value{value.StringOf("o"), {}, value.StringOf("ß"), value.StringOf("")}},
	{"n", types.String, [4]value.Value{value.StringOf("42"), {}, value.StringOf("9223372036854775808"), value.StringOf(" 1")}},
	{"b", types.Bool, [4]value.Value{value.BoolOf(true), {}, value.BoolOf(false), value.BoolOf(true)}},
	{"c", types.Bool, [4]value.Value{value.BoolOf(false), value.BoolOf(false), {}, {}}},
	{"t", types.Time, [4]value.Value{at("2013-01-31T23:59:59.5Z"), {}, at("1969-12-31T23:59:59Z"), at("1677-09-21T00:12:44Z")}},
	{"raw", types.Bytes, [4]value.Value{value.BytesOf([]byte("ab")), {}, value.BytesOf([]byte{0xff}), value.BytesOf(nil)}},
	{"a", types.Any, [4]value.Value{value.IntOf(5), {}, value.StringOf("text"), value.FloatOf(2.5)}},
	{"al.name", types.String, [4]value.Value{value.StringOf("United"), {}, {}, value.StringOf("Delta")}},
	{"l", types.Type{Type: vec.ListOf(vec.String), Nullable: true}, [4]value.Value{
		value.ListOf([]value.Value{value.StringOf("x"), value.StringOf("y")}),
		{},
		value.ListOf(nil),
		value.ListOf([]value.Value{value.StringOf(""), {}}),
	}},
	{"al.seats", types.Int, [4]value.Value{value.IntOf(180), {}, {}, value.IntOf(0)}},
	{"odd-name", types.Int, [4]value.Value{value.IntOf(1), {}, value.IntOf(3), value.IntOf(4)}},
}

func dec(s string) value.Value {
	d, err := decimal.Parse(s)
	if err != nil {
		panic(err)
	}
	return value.DecimalOf(d)
}

func at(s string) value.Value {
	t, err := new(timefmt.Format).Parse([]byte(s))
	if err != nil {
		panic(err)
	}
	return t.Value()
}

// fixtureRows returns the fixture, each field of it as types.Any if dynamic.
func fixtureRows(dynamic bool) (*Scope, *vec.Rows) {
	s, in := NewScope(), &vec.Rows{N: 4}
	for _, f := range fixture {
		t := f.typ
		if dynamic {
			t = types.Any
		}
		c := new(vec.Column)
		c.Reset(t.Type, 0)
		for _, v := range f.rows {
			if err := c.AppendValue(v); err != nil {
				panic(err)
			}
		}
		s.Set(f.name, Field{Type: t, Column: scalar.ColumnID(len(in.Cols))})
		in.Cols = append(in.Cols, c)
	}
	return s, in
}

func fixtureContext() *scalar.Context {
	p := batch.Partition{Source: "flights", Topic: "flights.csv"}
	return &scalar.Context{
		Batch:     &batch.Batch{Txid: 1, Time: time.Date(2026, 12, 1, 10, 0, 0, 0, time.UTC), Seed: 42},
		Partition: p, Step: "set", Offsets: []int64{100, 101, 102, 103},
	}
}

// results evaluates p at all rows and writes them as text: a value, or "!" and the row's failure.
func results(p *scalar.Program, in *vec.Rows) []string {
	ctx := fixtureContext()
	var out vec.Column
	p.Eval(ctx, in, nil, &out)
	texts := make([]string, in.N)
	for r := range texts {
		texts[r] = literalText(out.Value(r))
	}
	for _, e := range ctx.Errs {
		if !out.IsNull(int(e.Row)) {
			panic(fmt.Sprintf("row %d failed and has a value", e.Row))
		}
		texts[e.Row] = "!" + e.Msg
	}
	return texts
}

func literalText(v value.Value) string {
	switch v.Kind() {
	case value.Null:
		return "nil"
	case value.String:
		return fmt.Sprintf("%q", v.Str())
	case value.Bytes:
		return fmt.Sprintf("b%q", v.Bytes())
	case value.List:
		var parts []string
		for _, e := range v.List() {
			parts = append(parts, literalText(e))
		}
		return "[" + strings.Join(parts, ", ") + "]"
	default:
	}
	return string(value.AppendText(nil, v))
}

func mustCompile(t testing.TB, src string, s *Scope) *scalar.Program {
	t.Helper()
	e, err := Parse(src)
	if err != nil {
		t.Fatalf("%s: %v", src, err)
	}
	p, err := compile(e, s)
	if err != nil {
		t.Fatalf("%s: %v", src, err)
	}
	return p
}

// program compiles what Bind has returned. It takes the expression through its stored form, so that every test also
// checks that storing loses nothing.
func program(e *Expr, x *scalar.Expr, errs scalar.Errors) (*scalar.Program, error) {
	if len(errs) > 0 {
		return nil, errs
	}
	text, err := json.Marshal(x)
	stored := new(scalar.Expr)
	if err = cmp.Or(err, json.Unmarshal(text, stored), e.functions.Link(stored)); err != nil || !stored.Equal(x) {
		panic(fmt.Sprintf("%s is stored as %s, and read as something else: %v", e, text, err))
	}
	return scalar.Compile(stored, func(id scalar.ColumnID) int { return int(id) }), nil
}

func compile(e *Expr, s *Scope) (*scalar.Program, error) {
	x, errs := e.Bind(s)
	return program(e, x, errs)
}

func compileAs(e *Expr, s *Scope, what string, t vec.Type) (*scalar.Program, error) {
	x, errs := e.BindAs(s, what, t)
	return program(e, x, errs)
}

func compileFilter(e *Expr, s *Scope) (*scalar.Program, error) {
	return compileAs(e, s, "filter", types.Bool.Type)
}

func check(e *Expr, s *Scope) (types.Type, scalar.Errors) {
	x, errs := e.Bind(s)
	if len(errs) > 0 {
		return types.Type{}, errs
	}
	return x.Type, nil
}
