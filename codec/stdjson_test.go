package codec_test

import (
	"bytes"
	"encoding/json"
	"fmt"
	"math/big"
	"math/rand/v2"
	"net/netip"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/tridentd/tridentd/agg"
	"github.com/tridentd/tridentd/codec"
	"github.com/tridentd/tridentd/decimal"
	"github.com/tridentd/tridentd/internal/test/testenv"
)

type (
	stdScalars struct {
		Name    string
		Cents   int64  `json:"amount_cents"`
		Secret  string `json:"-"`
		Dash    bool   `json:"-,"` //nolint:staticcheck // the test covers this odd tag
		Small   int8   `json:"small,omitempty"`
		Count   uint16 `json:",omitzero"`
		Huge    uint64
		Ratio   float32
		Weight  float64
		ID      int32   `json:"id,string"`
		Price   float64 `json:"price,string"`
		Invalid string  `json:"a\\b"` //nolint:staticcheck // the test covers an invalid name
		Kelvin  int     `json:"k"`
		Lower   int     `json:"case"`
		Upper   int     `json:"CASE"`
		Wait    time.Duration
		hidden  int
	}
	stdContainers struct {
		Note   *string
		Deep   **int
		Tags   []string
		Raw    []byte
		Pair   [2]int
		Attrs  map[string]*int
		ByID   map[int]string
		ByAddr map[netip.Addr]bool
		Any    any
		Next   *stdContainers
		Items  []struct{ N, M int }
		Empty  struct{}
	}
	stdMethods struct {
		At      time.Time
		Maybe   *time.Time
		Amount  decimal.Decimal
		Addr    netip.Addr
		Big     big.Int
		Number  json.Number
		Message json.RawMessage
		Unnamed struct{ time.Time }
		Level   stdLevel `json:"level,string"`
	}
	stdLevel int

	StdLeft     struct{ A, Both, Tag, Shadowed int }
	StdPointer  struct{ P, Q int }
	StdNamed    struct{ N int }
	stdPrivate  struct{ X int }
	stdSkipped  struct{ Y int }
	stdEmbedded struct {
		StdLeft
		StdRight
		*StdPointer
		StdNamed `json:"named"`
		stdPrivate
		*stdSkipped
		Shadowed string
	}
	StdRight struct {
		Both  int
		Other int `json:"Tag"`
	}
)

func (l *stdLevel) UnmarshalText(text []byte) error {
	*l = stdLevel(len(text))
	return nil
}

// documents generates JSON that mostly fits a type, with wrong types, odd names, duplicates and syntax errors mixed in.
type documents struct{ *rand.Rand }

func (g documents) pick(choices ...string) string { return choices[g.IntN(len(choices))] }

func (g documents) join(open, end string, item func() string) string {
	items := make([]string, g.IntN(4))
	for i := range items {
		items[i] = item()
	}
	return open + strings.Join(items, g.pick(",", ",", " , ")) + end
}

func (g documents) text() string {
	return g.pick(`""`, `"a"`, `"a longer plain text"`, `"12"`, `"-007"`, `"1.5"`, `"null"`, `"é\u00e9\n"`, `"\ud83d\ude00"`,
		`"\ud83d"`, "\"\xff\"", `"<&>"`, `"AQID"`, `"10.0.0.1"`, `"2026-01-02T03:04:05.5+02:00"`, `"3000000000"`)
}

func (g documents) number() string {
	return g.pick("0", "-0", "1", "7", "42", "-1", "127", "128", "65536", "1.0", "2.5e3", "1e39", "1e999",
		"9223372036854775807", "9223372036854775808", "-9223372036854775808", "18446744073709551616")
}

// memberNames lists the names under which encoding/json might find the fields of t, with their types.
func memberNames(t reflect.Type) (names []string, types []reflect.Type) {
	for _, f := range reflect.VisibleFields(t) {
		tag, options, _ := strings.Cut(f.Tag.Get("json"), ",")
		if options == "string" {
			f.Type = reflect.TypeFor[string]()
		}
		names, types = append(names, f.Name, tag), append(types, f.Type, f.Type)
	}
	integer := reflect.TypeFor[int]()
	return append(names, "Both", "K", `N\u0061me`), append(types, integer, integer, reflect.TypeFor[string]())
}

func (g documents) of(t reflect.Type, depth int) string {
	zero := reflect.Zero(t)
	switch kind := t.Kind(); {
	case depth > 4 || g.IntN(15) == 0 || kind == reflect.Interface:
		return g.pick("null", "null", "true", "[]", "{}", `[1,{"a":null}]`, g.text(), g.number())
	case t == reflect.TypeFor[time.Time]():
		return g.pick(`"2026-01-02T03:04:05Z"`, `"2026-01-02T03:04:05.5+02:00"`, g.text())
	case kind == reflect.Bool:
		return g.pick("true", "false")
	case zero.CanInt() || zero.CanUint() || zero.CanFloat():
		return g.pick("3", g.number())
	case kind == reflect.String || reflect.PointerTo(t).NumMethod() > 0 || t == reflect.TypeFor[[]byte]():
		return g.pick(g.text(), g.text(), g.number())
	case kind == reflect.Pointer:
		return g.of(t.Elem(), depth)
	case kind == reflect.Map:
		return g.join("{", "}", func() string { return g.text() + ":" + g.of(t.Elem(), depth+1) })
	case kind != reflect.Struct:
		return g.join("[", "]", func() string { return g.of(t.Elem(), depth+1) })
	}
	names, types := memberNames(t)
	return g.join("{", "}", func() string {
		i := g.IntN(len(names))
		name := g.pick(names[i], names[i], strings.ToLower(names[i]), strings.ToUpper(names[i]))
		return `"` + name + `":` + g.pick("", " ") + g.of(types[i], depth+1)
	})
}

func agreesWithEncodingJSON[T any](t *testing.T) {
	t.Run(reflect.TypeFor[T]().String(), func(t *testing.T) {
		rounds := 3000
		if testenv.Full() {
			rounds = 300_000
		}
		encode, err := codec.EncodeStdJSON[T]()
		if err != nil {
			t.Fatal(err)
		}
		g, d := documents{rand.New(rand.NewPCG(1, 2))}, codec.StdJSON[T]().New()
		var got T // reused, as the engine does
		accepted := 0
		for range rounds {
			doc := []byte(g.of(reflect.TypeFor[T](), 0))
			if g.IntN(20) == 0 {
				doc[g.IntN(len(doc))] = g.pick(`"`, ",", "}", " ", "0", `\`)[0]
			}
			var want T
			wantErr := json.Unmarshal(doc, &want)
			r := record(string(doc))
			err := d.Decode(r, &got)
			clear(r.Value) // the value must not refer to the record
			if fmt.Sprint(err) != fmt.Sprint(wantErr) || err == nil && !reflect.DeepEqual(got, want) {
				t.Fatalf("%s:\n got %+v, %v\nwant %+v, %v", doc, got, err, want, wantErr)
			}
			if err != nil {
				continue
			}
			accepted++
			text, err := encode([]byte("x"), got)
			wantText, wantErr := json.Marshal(&want)
			if (err == nil) != (wantErr == nil) || err == nil && !bytes.Equal(text[1:], wantText) {
				t.Fatalf("%s is encoded as %s, %v; want %s, %v", doc, text, err, wantText, wantErr)
			}
		}
		if accepted < rounds/10 || accepted == rounds {
			t.Errorf("%d of %d documents are valid: the generator misses a case", accepted, rounds)
		}
	})
}

func TestStdJSONAgreesWithEncodingJSON(t *testing.T) {
	agreesWithEncodingJSON[stdScalars](t)
	agreesWithEncodingJSON[stdContainers](t)
	agreesWithEncodingJSON[stdMethods](t)
	agreesWithEncodingJSON[stdEmbedded](t)
	agreesWithEncodingJSON[*stdScalars](t)
	agreesWithEncodingJSON[[]stdEmbedded](t)
	agreesWithEncodingJSON[map[string]any](t)
	agreesWithEncodingJSON[time.Time](t)
	agreesWithEncodingJSON[int8](t)
}

func TestStdJSONRejectsTypesThatItWouldMisread(t *testing.T) {
	for want, err := range map[string]error{
		"use *int":      codec.StdJSON[struct{ A []codec.Null[int] }]().Err(),
		"no form":       codec.StdJSON[struct{ C chan int }]().Err(),
		"trident_unit;": codec.StdJSON[stdUnit]().Err(),
	} {
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}

type stdUnit struct {
	At time.Time `trident_unit:"s"`
}

func TestStdJSONDescribesTheNamesThatItReads(t *testing.T) {
	type order struct {
		Cents  int64  `json:"amount_cents,string"`
		Secret string `json:"-"`
		Lines  [1]struct{ SKU *string }
	}
	const want = "encoding/json {amount_cents quoted int64, Lines [1]{SKU *string}}"
	if got := codec.StdJSON[order]().Describe(); got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

type tagged struct {
	Amount  int64  `json:"amount_cents"`
	UserID  string `json:"user_id,omitempty"`
	Token   string `json:"-"`
	Visible string `json:"-" trident:"shown"`
}

func TestSnakeCaseJSONHonoursDashAndWarnsOfOtherTags(t *testing.T) {
	const doc = `{"amount":1,"user_id":"u","shown":"v"}`
	encode, err := codec.EncodeJSON[tagged]()
	if err != nil {
		t.Fatal(err)
	}
	if text, err := encode(nil, tagged{1, "u", "secret", "v"}); err != nil || string(text) != doc {
		t.Errorf("encoded as %s, %v", text, err)
	}
	var v tagged
	err = codec.JSON[tagged]().New().Decode(record(`{"token":"t",`+doc[1:]), &v)
	if err != nil || v != (tagged{1, "u", "t", "v"}) {
		t.Errorf("decoded as %+v, %v", v, err)
	}
	if csv := codec.CSV[tagged]().Describe(); !strings.Contains(csv, "token") {
		t.Errorf("a json tag affects CSV: %s", csv)
	}
	wrapped := codec.KeyValue(codec.String(), codec.Nullable(codec.JSON[tagged]()))
	want := []string{
		`field Amount of codec_test.tagged is tagged json:"amount_cents", but the name "amount" is used`,
		`field Token of codec_test.tagged is tagged json:"-", but is read if a record has it`,
	}
	if got := wrapped.(interface{ Warnings() []string }).Warnings(); !slices.Equal(got, want) {
		t.Errorf("warnings: %q", got)
	}
}

func TestSnakeCaseJSONReadsHiddenFieldsIfPresent(t *testing.T) {
	type audit struct{ By string }
	type secrets struct {
		Token string `json:"-"`
	}
	type row struct {
		audit `json:"-"`
		Cost  int64 `json:"-"`
		Inner secrets
	}
	dec := codec.JSON[row]()
	if got, want := dec.Describe(), "json {by string, cost int64, inner {token string}}"; got != want {
		t.Errorf("got %q, but stores hold %q", got, want)
	}
	full, v := row{audit{"me"}, 3, secrets{"t"}}, row{}
	for _, c := range []struct {
		encoder func() (codec.Encode[row], error)
		doc     string
		want    row
	}{
		{codec.EncodeRow[row], `{"by":"me","cost":3,"inner":{"token":"t"}}`, full},
		{codec.EncodeJSON[row], `{"inner":{}}`, row{}}, // nothing of the previous record remains
	} {
		encode, err := c.encoder()
		if err != nil {
			t.Fatal(err)
		}
		if text, err := encode(nil, full); err != nil || string(text) != c.doc {
			t.Errorf("encoded as %s, %v; want %s", text, err, c.doc)
		}
		if err := dec.New().Decode(record(c.doc), &v); err != nil || v != c.want {
			t.Errorf("%s decoded as %+v, %v", c.doc, v, err)
		}
	}
}

func TestStdJSONAgreesOnDiamondEmbedding(t *testing.T) {
	type (
		D struct{ X int }
		C struct {
			D
			Y int
		}
		A struct{ C }
		B struct{ C }
		S struct {
			A
			B
			Z int
		}
	)
	const doc = `{"X":1,"Y":2,"Z":3}`
	var got, want S
	if err := json.Unmarshal([]byte(doc), &want); err != nil {
		t.Fatal(err)
	}
	if err := codec.StdJSON[S]().New().Decode(record(doc), &got); err != nil || got != want {
		t.Errorf("got %+v, %v; want %+v", got, err, want)
	}
}

func TestSnakeCaseJSONEncodesAccumulators(t *testing.T) {
	var v struct{ OrderCount agg.Counter }
	v.OrderCount.Add(3)
	encode, err := codec.EncodeJSON[struct{ OrderCount agg.Counter }]()
	if err != nil {
		t.Fatal(err)
	}
	if text, err := encode(nil, v); err != nil || string(text) != `{"order_count":3}` {
		t.Errorf("encoded as %s, %v", text, err)
	}
}

// BenchmarkStdJSON compares the two JSON codecs and encoding/json on the same records.
func BenchmarkStdJSON(b *testing.B) {
	type visit struct {
		User string `json:"user"`
		Page string `json:"page"`
		MS   int64  `json:"ms"`
		N    int64  `json:"n"`
	}
	type order struct {
		ID    string    `json:"id"`
		At    time.Time `json:"at"`
		Total float64   `json:"total"`
		Tags  []string  `json:"tags"`
		Last  visit     `json:"last"`
	}
	const flat = `{"user":"u0012345","page":"/products/771","ms":1764633600123,"n":17}`
	benchmarkCodecs[visit](b, "flat", flat)
	benchmarkCodecs[order](b, "nested", `{"id":"o-1","at":"2026-01-02T03:04:05Z","total":12.5,"tags":["a","b"],"last":`+flat+`}`)
}

func benchmarkCodecs[T any](b *testing.B, name, doc string) {
	var v T
	r := record(doc)
	run := func(what string, f func() error) {
		b.Run(name+"/"+what, func(b *testing.B) {
			b.ReportAllocs()
			for b.Loop() {
				if err := f(); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
	snake, std := codec.JSON[T]().New(), codec.StdJSON[T]().New()
	run("JSON", func() error { return snake.Decode(r, &v) })
	run("StdJSON", func() error { return std.Decode(r, &v) })
	run("Unmarshal", func() error { v = *new(T); return json.Unmarshal(r.Value, &v) })
	encodeSnake, _ := codec.EncodeJSON[T]()
	encodeStd, _ := codec.EncodeStdJSON[T]()
	run("EncodeJSON", func() error { _, err := encodeSnake(nil, v); return err })
	run("EncodeStdJSON", func() error { _, err := encodeStd(nil, v); return err })
}
