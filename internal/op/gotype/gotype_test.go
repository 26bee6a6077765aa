package gotype

import (
	"encoding/json"
	"math"
	"net/netip"
	"reflect"
	"testing"
	"time"

	"github.com/tridentd/tridentd/decimal"
	"github.com/tridentd/tridentd/internal/base/shape"
)

type (
	ab struct{ A, B int }
	ba struct{ B, A int }
	ac struct{ A, C int }
	a  struct{ A int }

	in[T any] struct{ F T }

	tree struct {
		A, B int
		Kids []*tree
	}
	reorderedTree struct {
		Kids []*reorderedTree
		B, A int
	}
	everything struct {
		Bytes   []byte
		Blob    [2]byte
		Time    time.Time
		Pointer *string
		Address netip.Addr
		A       int
		Nested  ab
		Map     map[string]int
		Decimal decimal.Decimal
	}
	quoted struct {
		A int `json:",string"`
	}
	lowerCase struct {
		A int `json:"a,omitempty"`
	}
	tagged struct {
		A int
		C int `json:"B" trident:"b"`
	}
	twin struct{ A int }
)

func describe(t *testing.T, v any, e Encoding) (*Type, []byte) {
	t.Helper()
	typ, err := Of(reflect.TypeOf(v), e)
	if err != nil {
		t.Fatal(err)
	}
	pointer := reflect.New(typ.Go)
	pointer.Elem().Set(reflect.ValueOf(v))
	b, err := typ.Encode(pointer.Interface())
	if err != nil {
		t.Fatal(err)
	}
	return typ, b
}

func expectEncoding(t *testing.T, typ *Type, v any, err error, want []byte) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
	if got, err := typ.Encode(v); err != nil || string(got) != string(want) {
		t.Errorf("the value is %+v, encoded as %q, want %q; error %v", v, got, want, err)
	}
}

// Each case has the same value in two types. Unless the edit needs a rewrite, the new codec must read the old bytes.
func TestEdits(t *testing.T) {
	const (
		nothing  = shape.Effect(0)
		rewrite  = shape.NeedsRewrite
		accept   = shape.NeedsAccept
		function = shape.NeedsFunction
	)
	now := time.Unix(1e9, 0).UTC()
	address := netip.MustParseAddr("127.0.0.1")
	for name, c := range map[string]struct {
		was, is         any
		wire, row, cell shape.Effect
	}{
		"renamed type":     {a{1}, twin{1}, nothing, nothing, nothing},
		"embedded type":    {struct{ a }{a{1}}, struct{ twin }{twin{1}}, nothing, nothing, nothing},
		"reordered":        {ab{1, 2}, ba{2, 1}, rewrite, rewrite, nothing},
		"reordered in map": {map[int][]ab{7: {{1, 2}}, 8: nil}, map[int][]ba{7: {{2, 1}}, 8: nil}, rewrite, nothing, nothing},
		"recursive": {
			tree{1, 2, []*tree{nil, {3, 4, []*tree{{A: 5}}}}},
			reorderedTree{[]*reorderedTree{nil, {[]*reorderedTree{{A: 5}}, 4, 3}}, 2, 1},
			rewrite, rewrite, nothing,
		},
		"added":            {a{1}, everything{A: 1}, rewrite | accept, rewrite | accept, nothing},
		"removed":          {ab{1, 2}, a{1}, function, function, nothing},
		"renamed":          {ab{1, 2}, ac{1, 2}, accept, accept, function},
		"renamed with tag": {ab{1, 2}, tagged{1, 2}, accept, nothing, nothing},
		"moved": {struct {
			X ab
			Y a
		}{}, struct {
			X a
			Y ab
		}{}, function, function, function},
		"other case":       {a{1}, lowerCase{1}, nothing, nothing, nothing},
		"quoted":           {a{1}, quoted{1}, nothing, nothing, function},
		"wider":            {in[uint32]{math.MaxUint32}, in[int64]{math.MaxUint32}, nothing, nothing, nothing},
		"narrower":         {in[int64]{}, in[int32]{}, function, function, function},
		"unsigned":         {in[int8]{}, in[uint64]{}, function, function, function},
		"float":            {in[int32]{-5}, in[float64]{-5}, rewrite | accept, rewrite | accept, nothing},
		"inexact float":    {in[int64]{}, in[float64]{}, function, function, function},
		"decimal":          {in[int64]{50}, in[decimal.Decimal]{decimal.FromInt(50)}, rewrite | accept, rewrite | accept, nothing},
		"pointer":          {in[int]{1}, in[*int]{new(1)}, nothing, nothing, nothing},
		"pointer to time":  {in[time.Time]{now}, in[*time.Time]{&now}, rewrite | accept, nothing, nothing},
		"pointer to slice": {in[*[]ab]{&[]ab{{1, 2}}}, in[*[]ba]{&[]ba{{2, 1}}}, rewrite, nothing, nothing},
		"no pointer":       {in[*int]{}, in[int]{}, function, function, function},
		"slice":            {in[[1]int]{[1]int{4}}, in[[]int]{[]int{4}}, nothing, nothing, nothing},
		"gains marshaler":  {in[string]{address.String()}, in[netip.Addr]{address}, function, function, rewrite},
		"loses marshaler":  {in[netip.Addr]{}, in[string]{}, function, function, function},
	} {
		t.Run(name, func(t *testing.T) {
			for e, want := range []shape.Effect{Wire: c.wire, Row: c.row, Cell: c.cell} {
				was, stored := describe(t, c.was, Encoding(e))
				is, wantBytes := describe(t, c.is, Encoding(e))
				edit := shape.Compare(was.Shape, is.Shape)
				if want == function && edit.Has(function) {
					continue
				}
				if got := edit.Effects & (rewrite | accept | function); got != want {
					t.Fatalf("encoding %d: effects %b, want %b: %s", e, got, want, edit)
				}
				v, err := is.Decode(was.Shape, stored)
				expectEncoding(t, is, v, err, wantBytes)
				if !edit.Has(rewrite) {
					v = reflect.New(is.Go).Interface()
					expectEncoding(t, is, v, is.decode(stored, v), wantBytes)
				}
				if !edit.Has(rewrite|shape.Reencodes) && string(stored) != string(wantBytes) {
					t.Errorf("encoding %d: %q becomes %q unnoticed", e, stored, wantBytes)
				}
			}
		})
	}
}

func TestStoredFormOfShape(t *testing.T) {
	type list struct {
		N    uint8 `json:"n,omitempty"`
		Next *list
	}
	typ, _ := describe(t, in[list]{}, Row)
	const want = `{"kind":"struct","fields":[{"name":"f","kind":"json","elem":{"kind":"object","fields":[` +
		`{"name":"n","omit":"omitempty","kind":"uint","size":8},` +
		`{"name":"Next","kind":"nullable","elem":{"kind":"recursive","size":2}}],"one_way":"no"}}]}`
	if got, err := json.Marshal(typ.Shape); err != nil || string(got) != want {
		t.Errorf("got %s, %v", got, err)
	}
}
