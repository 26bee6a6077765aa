package jsonvalue

import (
	"bytes"
	"encoding/json"
	"errors"
	"reflect"
	"strings"
	"testing"

	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/base/vec"
)

func parse(text string) (value.Value, error) { return new(Decoder).Parse([]byte(text), new(vec.Arena)) }

func TestObjectsAreSortedAndIntegersExact(t *testing.T) {
	v, err := parse(` {"b": [1, 2.5, null, {"id": 18446744073709551616}], "\u0061": {}} `)
	if want := `{"a":{},"b":[1,2.5,null,{"id":18446744073709551616}]}`; err != nil || v.String() != want {
		t.Errorf("got %s, %v", v, err)
	}
}

func TestBadDocumentsAreRefused(t *testing.T) {
	for _, text := range []string{"", "1 2", `{"a":1,"b":2,"a":3}`, `[1e999]`, `"\ud800"`, strings.Repeat("[", 513) + strings.Repeat("]", 513)} {
		if v, err := parse(text); err == nil {
			t.Errorf("%.30s gives %.30s", text, v)
		}
	}
	if _, err := parse("[" + strings.Repeat("0,", MaxValues) + "0]"); !errors.Is(err, ErrTooMany) {
		t.Errorf("too many elements: %v", err)
	}
}

// FuzzParse compares with encoding/json, and passes the value through both stored encodings.
func FuzzParse(f *testing.F) {
	for _, seed := range []string{`{"b":[1,{"c":null}],"a":"\n"}`, `[[],{},-0.0,true]`, `"x"`, `{"a":1e3,"":{"\u0000":2}}`} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, text string) {
		v, err := parse(text)
		if err != nil {
			return
		}
		for _, c := range []struct {
			encode func([]byte, value.Value) []byte
			decode func([]byte) (value.Value, []byte, error)
		}{{value.AppendBinary, value.DecodeBinary}, {value.AppendKey, value.DecodeKey}, {value.AppendUntypedKey, value.DecodeKey}} {
			if back, rest, err := c.decode(c.encode(nil, v)); err != nil || len(rest) > 0 || value.Compare(v, back) != 0 {
				t.Fatalf("%s comes back as %s, %v", v, back, err)
			}
		}
		if !json.Valid([]byte(text)) {
			t.Fatalf("%q is accepted", text)
		}
		var got, want any
		written := value.AppendJSON(nil, v)
		if json.Unmarshal([]byte(text), &want) != nil || hasWideInteger(written) {
			return
		}
		if err := json.Unmarshal(written, &got); err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("%q is written as %s: %v", text, written, err)
		}
	})
}

// hasWideInteger reports whether text has 19 digits in a row. Such an integer may be written as a string.
func hasWideInteger(text []byte) bool {
	for run := range bytes.FieldsFuncSeq(text, func(r rune) bool { return r < '0' || r > '9' }) {
		if len(run) >= 19 {
			return true
		}
	}
	return false
}
