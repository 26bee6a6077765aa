package value_test

import (
	"encoding/json"
	"fmt"
	"reflect"
	"strings"
	"testing"

	"github.com/tridentd/tridentd/internal/base/value"
)

func expectRead[T any](t *testing.T, text string, want T) {
	t.Helper()
	if got, err := valid(value.CellOf[T]()).Decode(jsonCell(text)); err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("%s is read as %#v, want %#v; error %v", text, got, want, err)
	}
}

// rounded writes two decimals.
type rounded float64

func (r rounded) MarshalJSON() ([]byte, error)  { return fmt.Appendf(nil, "%.2f", float64(r)), nil }
func (r *rounded) UnmarshalJSON(b []byte) error { return json.Unmarshal(b, (*float64)(r)) }

func TestGainedMarshalerMustAlsoWriteTheValue(t *testing.T) {
	for _, c := range []struct {
		of    any
		text  string
		keeps bool
	}{
		{Holder[rounded]{}, `0.5`, true},
		{Holder[rounded]{}, `0.125`, false},
		{Holder[maskPair]{}, `"***"`, true},
		{Holder[maskPair]{}, `"a token"`, false},
	} {
		form := valid(value.AnyCellOf(reflect.TypeOf(c.of))).Fields()[0].Form.Members[0].Form
		if got := form.KeepsValue([]byte(c.text)); got != c.keeps {
			t.Errorf("%s keeps %s: got %t", form.Type, c.text, got)
		}
	}
}

// invoice has only a marshaler, which adds a field. It calls the marshalers of its parts through a pointer.
type invoice[M any] struct {
	Total M
	Note  string
}

func (v invoice[M]) MarshalJSON() ([]byte, error) {
	return json.Marshal(map[string]any{"Total": &v.Total, "Note": v.Note, "Kind": "invoice"})
}

func TestEditOfATypeWithOnlyAMarshalerKeepsItsParts(t *testing.T) {
	expectRead(t, `{"Kind":"invoice","Total":1200}`, invoice[onlyReads]{Total: 1200})
	expectRead(t, `{"Total":1200,"Note":""}`, invoice[onlyReads]{Total: 1200})
	expectRead(t, `{"Kind":"invoice","Total":[1200],"Gone":1}`, invoice[[]onlyReads]{Total: []onlyReads{1200}})
	expectRead(t, `{"Kind":"invoice","Total":12}`, invoice[pointerPair]{Total: 1200})
	expectRead(t, `{"Kind":"invoice","Total":12.34}`, invoice[pointerPair]{Total: 1234})
}

// renamed has an unmarshaler that reads its earlier form, and sets a default.
type renamed struct {
	Cents   int64 `json:",omitempty"`
	Retries int   `json:",omitempty"`
}

func (r *renamed) UnmarshalJSON(b []byte) error {
	v := struct {
		Cents, Euros int64
		Retries      int
	}{Retries: 3}
	err := json.Unmarshal(b, &v)
	*r = renamed{v.Cents + 100*v.Euros, v.Retries}
	return err
}

func TestUnmarshalerReadsAnEarlierForm(t *testing.T) {
	expectRead(t, `{"Euros":12}`, renamed{Cents: 1200})
	expectRead(t, `{"Euros":12,"Cents":34}`, renamed{Cents: 1234})
	expectRead(t, `{"Cents":34,"Gone":1}`, renamed{Cents: 34})
	expectRead(t, `{}`, renamed{})
}

// basket has an unmarshaler that makes the maps which omitempty has left out.
type basket struct {
	Items map[string]int `json:",omitempty"`
	Inner optional
}

func (v *basket) UnmarshalJSON(b []byte) error {
	type plain basket
	*v = basket{map[string]int{}, optional{Map: map[string]int{}}}
	return json.Unmarshal(b, (*plain)(v))
}

func TestUnmarshalerRestoresAnOmittedMap(t *testing.T) {
	expectRead(t, `{"Inner":{}}`, basket{map[string]int{}, optional{Map: map[string]int{}}})
}

// taxed has an unmarshaler that derives a hidden field, and sets a default.
type taxed struct {
	Net   onlyReads
	Rate  int64
	Gross int64 `json:"-"`
}

func (v *taxed) UnmarshalJSON(b []byte) error {
	type plain taxed
	v.Rate = 20
	err := json.Unmarshal(b, (*plain)(v))
	v.Gross = int64(v.Net) * (100 + v.Rate) / 100
	return err
}

func TestHiddenFieldIsNotDerivedFromAMisreadValue(t *testing.T) {
	expectRead(t, `{"Net":1000,"Rate":10}`, taxed{Net: 1000, Rate: 10})
	expectRead(t, `{"Net":1000}`, taxed{Net: 1000, Rate: 20})
}

type pointerMask string

func (*pointerMask) MarshalJSON() ([]byte, error) { return []byte(`"***"`), nil }

func TestRawTagExposesNoOtherField(t *testing.T) {
	type before struct {
		Number pointerMask `json:"-" tridentstore:"number"`
		CVC    pointerMask
	}
	type after struct {
		Number pointerMask `json:"-" tridentstore:"number,raw"`
		CVC    pointerMask
	}
	for want, got := range map[string][]byte{
		`{"number":"***","CVC":"***"}`: valid(value.CellOf[before]()).Append(nil, before{"1", "2"}),
		`{"number":"1","CVC":"***"}`:   valid(value.CellOf[after]()).Append(nil, after{"1", "2"}),
	} {
		if !strings.HasSuffix(string(got), want) {
			t.Errorf("stored %q, want %s", got, want)
		}
	}
}

// lossOf returns what enginetest reports for a value that is stored and sent.
func lossOf[T any](v T) error {
	return value.Losses([]reflect.Type{reflect.TypeFor[T]()}, func() {
		valid(valid(value.RowOf[T]()).Encode(nil, v))
		valid(valid(value.WireOf[T]()).Append(nil, &v))
	})
}

// login masks one field and forgets the other.
type login struct{ Password, Name string }

func (login) MarshalJSON() ([]byte, error) { return []byte(`{"Password":"***"}`), nil }

func (l *login) UnmarshalJSON(b []byte) error {
	type plain login
	return json.Unmarshal(b, (*plain)(l))
}

func TestMaskIsADocumentedLoss(t *testing.T) {
	type row struct {
		Tokens []maskPair
		Key    privateMask
		Login  login
	}
	if err := lossOf(row{[]maskPair{"a"}, privateMask{"b"}, login{Password: "c"}}); err != nil {
		t.Error(err)
	}
	expectError(t, lossOf(row{Login: login{"c", "ann"}}), `Login.Name: "ann" comes back as ""`)
}

// cleared tells an explicit null from an absent field.
type cleared struct{ Present bool }

func (cleared) MarshalJSON() ([]byte, error) { return []byte("null"), nil }

func (c *cleared) UnmarshalJSON([]byte) error {
	c.Present = true
	return nil
}

func TestLossInANullColumnIsReported(t *testing.T) {
	expectError(t, lossOf(Holder[cleared]{cleared{true}}), "F.Present: true comes back as false")
	if err := lossOf(Holder[[]cleared]{[]cleared{{true}}}); err != nil {
		t.Error(err)
	}
}
