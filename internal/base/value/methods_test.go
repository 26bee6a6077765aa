package value_test

import (
	"bytes"
	"database/sql"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"math/big"
	"net/netip"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/google/uuid"
	shopspring "github.com/shopspring/decimal"

	"github.com/tridentd/tridentd/internal/base/value"
)

// These types hold cents, and their methods write and read euros.
type (
	valuePair    int64
	pointerPair  int64
	onlyReads    int64
	textPair     int64
	pointerText  int64
	onlyReadText int64
	textAndJSON  int64 // its UnmarshalJSON is for another format
	structPair   struct{ Cents int64 }
	structReads  struct{ Cents int64 }
	privatePair  struct{ cents int64 }
)

func euros[C ~int64](c C) ([]byte, error) { return fmt.Append(nil, float64(c)/100), nil }

func readEuros[C ~int64](b []byte, c *C) error {
	x, err := strconv.ParseFloat(strings.Trim(string(b), `{"Cents:}`), 64)
	*c = C(math.Round(x * 100))
	return err
}

func (c valuePair) MarshalJSON() ([]byte, error)     { return euros(c) }
func (c *valuePair) UnmarshalJSON(b []byte) error    { return readEuros(b, c) }
func (c *pointerPair) MarshalJSON() ([]byte, error)  { return euros(*c) }
func (c *pointerPair) UnmarshalJSON(b []byte) error  { return readEuros(b, c) }
func (c *onlyReads) UnmarshalJSON(b []byte) error    { return readEuros(b, c) }
func (c textPair) MarshalText() ([]byte, error)      { return euros(c) }
func (c *textPair) UnmarshalText(b []byte) error     { return readEuros(b, c) }
func (c *pointerText) MarshalText() ([]byte, error)  { return euros(*c) }
func (c *pointerText) UnmarshalText(b []byte) error  { return readEuros(b, c) }
func (c *onlyReadText) UnmarshalText(b []byte) error { return readEuros(b, c) }
func (c textAndJSON) MarshalText() ([]byte, error)   { return euros(c) }
func (c *textAndJSON) UnmarshalText(b []byte) error  { return readEuros(b, c) }
func (c *textAndJSON) UnmarshalJSON([]byte) error    { return nil }
func (c *structPair) MarshalJSON() ([]byte, error)   { return euros(c.Cents) }
func (c *structPair) UnmarshalJSON(b []byte) error   { return readEuros(b, &c.Cents) }
func (c *structReads) UnmarshalJSON(b []byte) error  { return readEuros(b, &c.Cents) }
func (c *privatePair) MarshalJSON() ([]byte, error)  { return euros(c.cents) }
func (c *privatePair) UnmarshalJSON(b []byte) error  { return readEuros(b, &c.cents) }

// unixTime inherits a marshaler that does not match its unmarshaler.
type unixTime struct{ time.Time }

func (u *unixTime) UnmarshalJSON(b []byte) error {
	seconds, err := strconv.ParseInt(string(b), 10, 64)
	u.Time = time.Unix(seconds, 0).UTC()
	return err
}

// dayFirst is generic, so the compiler wraps its methods as it does inherited ones.
type dayFirst[T any] struct{ time.Time }

const dayFirstLayout = `"02.01.2006T15:04:05Z"`

func (d dayFirst[T]) MarshalJSON() ([]byte, error) { return d.AppendFormat(nil, dayFirstLayout), nil }

func (d *dayFirst[T]) UnmarshalJSON(b []byte) (err error) {
	d.Time, err = time.Parse(dayFirstLayout, string(b))
	return err
}

// status refuses its own zero.
type status string

func (s *status) UnmarshalText(b []byte) error {
	if len(b) == 0 {
		return errors.New("no status")
	}
	*s = status(strings.ToUpper(string(b)))
	return nil
}

type Holder[T any] struct{ F T }

type quotedHolder[T any] struct {
	F T  `json:"f,string"` //nolint:staticcheck // the option is tried with every type
	P *T `json:"p,string,omitempty"`
}

type chain[T any] struct {
	F    T
	Next *chain[T] `json:",omitzero"`
}

// positions returns v in each kind of container.
func positions[T any](v T) []any {
	h := Holder[T]{v}
	return []any{
		v, &v, h, &h,
		Holder[Holder[T]]{h},
		Holder[Holder[*T]]{Holder[*T]{&v}},
		[]T{v, v},
		[1]T{v},
		[]Holder[T]{h},
		[]*T{nil, &v},
		map[string]T{"b": v, "<ä\n": v},
		map[int]*T{10: &v, 9: nil},
		[]map[string]Holder[T]{{"a": h}, nil},
		struct{ Holder[T] }{h},
		struct{ *Holder[T] }{&h},
		quotedHolder[T]{v, &v},
		chain[T]{v, &chain[T]{F: v}},
	}
}

func pointerTo(v any) any {
	p := reflect.New(reflect.TypeOf(v))
	p.Elem().Set(reflect.ValueOf(v))
	return p.Interface()
}

func valid[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// expectRoundTrip checks all three encodings, and returns the cell.
func expectRoundTrip(t *testing.T, v any) value.Value {
	t.Helper()
	typ := reflect.TypeOf(v)
	check := func(encode func([]byte, any) ([]byte, error), decode func([]byte, any) error) (b []byte) {
		t.Helper()
		var err error
		loss := value.Losses([]reflect.Type{typ}, func() { b, err = encode(nil, pointerTo(v)) })
		back := reflect.New(typ)
		if err := errors.Join(err, loss, decode(b, back.Interface())); err != nil {
			t.Fatalf("%T: %v", v, err)
		}
		if !reflect.DeepEqual(back.Elem().Interface(), v) {
			t.Errorf("%T: %+v is stored as %q and read as %+v", v, v, b, back.Elem())
		}
		return b
	}
	wire := valid(value.AnyWireOf(typ))
	check(wire.Append, func(b []byte, into any) error {
		_, err := wire.DecodeInto(b, into)
		return err
	})
	row, cell := valid(value.AnyRowOf(typ)), valid(value.AnyCellOf(typ))
	if found := slices.Concat(row.Omissions(), cell.Omissions(), value.WireOmissions(typ)); len(found) > 0 {
		t.Errorf("%T has the warnings %v", v, found)
	}
	check(row.Append, row.DecodeInto)
	return valid(value.DecodeRow(nil, check(cell.Append, cell.DecodeInto)))[0]
}

// Earlier releases stored what encoding/json writes, so it is the oracle for the bytes.
func TestMethodSetsAtAllPositions(t *testing.T) {
	at := time.Date(2025, 3, 4, 5, 6, 7, 0, time.UTC)
	id := uuid.MustParse("f47ac10b-58cc-4372-a567-0e02b2c3d479")
	type others struct {
		Pair   valuePair
		Float  float32
		Large  float64 `json:",string"`
		Text   string  `json:",string"`
		Bytes  []byte
		Number json.Number
		Raw    json.RawMessage
		Dash   bool      `json:"-,"` //nolint:staticcheck // encoding/json names this field "-"
		Zero   time.Time `json:",omitzero"`
		Empty  string    `json:",omitempty"`
		Reads  onlyReads
	}
	for _, v := range slices.Concat(
		positions(valuePair(1200)), positions(pointerPair(1200)), positions(onlyReads(1234)),
		positions(textPair(1200)), positions(pointerText(1200)), positions(onlyReadText(1234)),
		positions(textAndJSON(1234)), positions(structPair{1234}), positions(structReads{1234}),
		positions(struct{ structPair }{structPair{1234}}), positions(struct{ structReads }{structReads{1234}}),
		positions(unixTime{at}), positions(struct{ unixTime }{unixTime{at}}), positions(dayFirst[int]{at}),
		positions(status("")), positions(status("open")),
		positions(id), positions(uuid.NullUUID{UUID: id, Valid: true}), positions(netip.MustParseAddr("192.0.2.1")),
		positions(shopspring.New(-1234, -2)), positions(big.NewInt(1234)),
		positions(sql.Null[onlyReads]{V: 1234, Valid: true}), positions(sql.Null[structPair]{}),
		positions(sql.NullTime{Time: at, Valid: true}), positions(sql.NullString{}),
		positions(map[textPair]pointerText{1200: 1, 900: 2}), positions(map[pointerText]int{1200: 1}),
		positions(map[onlyReadText]int{1200: 1}), positions(map[valuePair]int{1200: 1}),
		positions(map[textAndJSON]int{1200: 1}), positions(map[status]int{"": 1, "open": 2}),
		positions(map[time.Time]pointerPair{at: 1}), positions(map[uuid.UUID]onlyReads{id: 1}),
		positions(others{1, 0.1, 1e21, "<\"\u2028", []byte{1}, "1.50", []byte(`{"a":"<"}`), true, time.Time{}, "", 2}),
	) {
		var want bytes.Buffer
		e := json.NewEncoder(&want)
		e.SetEscapeHTML(false)
		valid(0, e.Encode(v))
		if got := expectRoundTrip(t, v); got.IsJSON() && string(value.AppendJSON(nil, got))+"\n" != want.String() {
			t.Errorf("%T is stored as %s, want %s", v, got, &want)
		}
	}
}

// amount is zero in any currency.
type amount struct {
	Cents    int64
	Currency string
}

func (a amount) IsZero() bool { return a.Cents == 0 }

type optional struct {
	Map    map[string]int `json:",omitempty"`
	Amount amount         `json:",omitzero"`
}

func TestValuesThatEncodingJSONWouldLose(t *testing.T) {
	large := *new(big.Int).Lsh(big.NewInt(-3), 100)
	type tagged struct {
		Pair  pointerPair
		Reads structReads `json:"-" tridentstore:"reads"`
	}
	for _, v := range slices.Concat(
		positions(large), positions(struct{ big.Int }{large}), positions(*big.NewRat(1, 3)),
		positions(privatePair{1234}), positions(tagged{1200, structReads{1234}}),
		positions(optional{}), positions(optional{map[string]int{}, amount{0, "EUR"}}),
	) {
		expectRoundTrip(t, v)
	}
}

func TestMatchedValuesKeepTheirBytes(t *testing.T) {
	cell := valid(value.CellOf[optional]())
	got := cell.For(value.Matched).Append(nil, optional{map[string]int{}, amount{0, "EUR"}})
	if want := jsonCell("{}"); !bytes.Equal(got, want) || !bytes.Equal(cell.Append(nil, optional{}), want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func jsonCell(text string) []byte { return value.AppendBinary(nil, value.JSONOf(text)) }

func TestForeignValuesUseTheirUnmarshalers(t *testing.T) {
	got, err := valid(value.CellOf[Holder[onlyReads]]()).For(value.Foreign).Decode(jsonCell(`{"F":12}`))
	if err != nil || got.F != 1200 {
		t.Errorf("got %v, %v", got, err)
	}
}

// rule has an unmarshaler that sets defaults and fills a cache.
type rule struct {
	Name    string
	Limit   int
	Retries int    `json:",omitempty"`
	Upper   string `json:"-"`
}

func (r *rule) UnmarshalJSON(b []byte) error {
	type plain rule
	*r = rule{Limit: 5, Retries: 3}
	err := json.Unmarshal(b, (*plain)(r))
	r.Upper = strings.ToUpper(r.Name)
	return err
}

func TestUnmarshalerCompletesButDoesNotChangeAValue(t *testing.T) {
	for text, want := range map[string]rule{
		`{"Name":"a","Limit":0,"Retries":1}`: {"a", 0, 1, "A"},
		`{"Name":"a","Retries":1}`:           {"a", 5, 1, "A"},
		`{"Name":"a","Limit":2}`:             {"a", 2, 0, "A"},
	} {
		if got, err := valid(value.CellOf[rule]()).Decode(jsonCell(text)); err != nil || got != want {
			t.Errorf("%s: got %v, want %v; error %v", text, got, want, err)
		}
	}
}

// faulty has methods that fail in the way that it names.
type faulty struct{ how string }

func (f faulty) MarshalText() ([]byte, error) { return []byte(f.how), nil }

func (f *faulty) UnmarshalText(b []byte) error {
	switch string(b) {
	case "":
		return errors.New("no value")
	case "panics":
		panic("on purpose")
	}
	f.how = string(b) + " again"
	return nil
}

type onlyWrites int64

func (c onlyWrites) MarshalJSON() ([]byte, error) { return euros(c) }

func expectError(t *testing.T, err error, want string) {
	t.Helper()
	if err == nil || !strings.Contains(err.Error(), want) {
		t.Errorf("got the error %v, want %q", err, want)
	}
}

func TestValueThatCannotBeReadBackIsRefused(t *testing.T) {
	for how, want := range map[string]string{"": "no value", "panics": "on purpose", "grows": "reads another value"} {
		for _, v := range append(positions(faulty{how}), map[faulty]int{{how}: 1}) {
			_, err := valid(value.AnyRowOf(reflect.TypeOf(v))).Append(nil, pointerTo(v))
			expectError(t, err, want)
			_, err = valid(value.AnyWireOf(reflect.TypeOf(v))).Append(nil, pointerTo(v))
			expectError(t, err, want)
		}
	}
	type row struct{ Items []Holder[onlyWrites] }
	for _, cents := range []onlyWrites{1234, 1200} {
		_, err := valid(value.RowOf[row]()).Encode(nil, row{[]Holder[onlyWrites]{{cents}}})
		expectError(t, err, "field Items[].F: value_test.onlyWrites")
	}
	cycle := chain[valuePair]{}
	cycle.Next = &cycle
	_, err := valid(value.CellOf[chain[valuePair]]()).Encode(nil, cycle)
	expectError(t, err, "contains itself")
}

type (
	mask        string
	maskPair    string
	privateMask struct{ text string }
)

func (mask) MarshalJSON() ([]byte, error)        { return []byte(`"***"`), nil }
func (maskPair) MarshalJSON() ([]byte, error)    { return []byte(`"***"`), nil }
func (privateMask) MarshalJSON() ([]byte, error) { return []byte(`"***"`), nil }

func (m *maskPair) UnmarshalJSON(b []byte) error    { return json.Unmarshal(b, (*string)(m)) }
func (m *privateMask) UnmarshalJSON(b []byte) error { return json.Unmarshal(b, &m.text) }

func TestMasks(t *testing.T) {
	type card struct {
		PIN, CVC mask
		Pair     maskPair
		Accepted mask       `trident:"-"`
		Raw      mask       `tridentstore:"raw,raw"`
		RawPairs []maskPair `tridentstore:",raw"`
		Cents    pointerPair
	}
	cell := valid(value.CellOf[card]())
	want := []string{"value_test.card.PIN", "value_test.card.CVC", "value_test.card.Pair"}
	if got := pathsOf(cell.Any().Omissions()); !slices.Equal(got, want) {
		t.Errorf("got warnings of %q, want %q", got, want)
	}
	stored := cell.Append(nil, card{"1", "2", "3", "4", "5", []maskPair{"6"}, 7})
	const text = `{"PIN":"***","CVC":"***","Pair":"***","Accepted":"***","raw":"5","RawPairs":["6"],"Cents":7}`
	if back := valid(cell.Decode(stored)); !bytes.Equal(stored, jsonCell(text)) || back.Raw != "5" {
		t.Errorf("stored %q, read %v", stored, back)
	}
	type sent struct {
		Kept   mask
		Hidden privateMask
	}
	if got := pathsOf(value.WireOmissions(reflect.TypeFor[sent]())); !slices.Equal(got, []string{"value_test.sent.Hidden"}) {
		t.Errorf("got warnings of %q", got)
	}
}

func TestRefusalsNameTheirCause(t *testing.T) {
	_, err := value.RowOf[struct{ Book Holder[map[amount]int] }]()
	expectError(t, err, "Book.F has map keys of type value_test.amount")
	_, err = value.RowOf[struct {
		N big.Int `tridentstore:",raw"`
	}]()
	expectError(t, err, "N.neg is unexported")
}

func BenchmarkJSONColumn(b *testing.B) {
	b.Run("plain", benchmarkColumn(int64(1234)))
	b.Run("unmarshaler", benchmarkColumn(onlyReads(1234)))
	b.Run("pair", benchmarkColumn(valuePair(1234)))
	b.Run("omitempty", benchmarkColumn(optional{Map: map[string]int{"a": 1}}))
}

// benchmarkColumn measures a round trip, and that of encoding/json for comparison.
func benchmarkColumn[T any](field T) func(*testing.B) {
	type item struct {
		Name  string
		Count int
		Field T
	}
	v := slices.Repeat([]item{{"a name", 3, field}}, 5)
	cell := valid(value.CellOf[[]item]())
	return func(b *testing.B) {
		b.Run("stored", func(b *testing.B) {
			for b.Loop() {
				valid(cell.Decode(cell.Append(nil, v)))
			}
		})
		b.Run("standard", func(b *testing.B) {
			for b.Loop() {
				valid(0, json.Unmarshal(valid(json.Marshal(v)), new([]item)))
			}
		})
	}
}
