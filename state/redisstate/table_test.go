package redisstate

import (
	"testing"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/client/redisdb"
	"github.com/tridentd/tridentd/sink"
	"github.com/tridentd/tridentd/state"
)

func TestFields(t *testing.T) {
	word, at := state.Column{Name: "word", Type: "string"}, state.Column{Name: "window_start", Type: "timestamp"}
	n, sum := state.Column{Name: "n", Type: "int"}, state.Column{Name: "sum", Type: "decimal"}
	for _, c := range []struct {
		key, values  []state.Column
		of, row      string
		field, value string
	}{
		{[]state.Column{word}, []state.Column{n}, `{"word":"a \"é\u00e9"}`, `{"word":"…","n":7}`, `a "éé`, "7"},
		{[]state.Column{n}, []state.Column{word}, `{"n":-7}`, `{"n":-7,"word":"a\n"}`, "-7", `"a\n"`},
		{[]state.Column{at, word}, []state.Column{n, sum}, `{"window_start":"2026-01-01T00:00:00Z","word":null}`, `{"n":null,"sum":"1.50"}`, `["2026-01-01T00:00:00Z",null]`, `{"n":null,"sum":"1.50"}`},
		{[]state.Column{{Name: "k", Type: "any"}}, []state.Column{n}, `{"k":"1"}`, `{"n":2}`, `"1"`, "2"},
		{[]state.Column{{Name: "k", Type: "any"}}, []state.Column{n}, `{"k":"fox"}`, `{"n":2}`, "fox", "2"},
		{nil, []state.Column{n}, `{}`, `{"n":1}`, "[]", "1"},
	} {
		k := newTable(nil, "k", state.Schema{Key: c.key, Values: c.values}, Plain, DefaultTimeout)
		field, value, err := k.fieldOf(&sink.Record{Key: []byte(c.of), Value: []byte(c.row)})
		if err != nil || field != c.field || value != c.value {
			t.Errorf("%s: %s, %s, %v, want %s, %s", c.row, field, value, err, c.field, c.value)
		}
		if _, value, err := k.fieldOf(&sink.Record{Key: []byte(c.of)}); err != nil || value != "" {
			t.Errorf("%s goes: %q, %v", c.of, value, err)
		}
	}
	k := newTable(nil, "k", state.Schema{Key: []state.Column{word}}, Plain, DefaultTimeout)
	if _, _, err := k.fieldOf(&sink.Record{Key: []byte(`{"word":null}`)}); err == nil {
		t.Error("a key that is null is a field")
	}
}

// TestSlots has all keys of a state in the slot of its rows.
func TestSlots(t *testing.T) {
	for key, want := range map[string]string{
		"rows": "{rows}:tridentd:", "a{b}c": "a{b}c:tridentd:", "a{}c": "{a{}c}:tridentd:", "a{b": "{a{b}:tridentd:",
	} {
		if got := newTable(nil, key, state.Schema{}, Plain, DefaultTimeout).prefix; got != want {
			t.Errorf("%s: %s, want %s", key, got, want)
		}
	}
}

func TestSettings(t *testing.T) {
	for url, want := range map[string]string{
		"redis://:hidden@db:1/2": "", "rediss://db": "", "db:6379": "url: cannot be parsed", "redis://me:hidden@db/x": "url: cannot be parsed",
	} {
		_, err := redisdb.Open(url, "")
		got := ""
		if want != "" {
			if e, ok := err.(*batch.Error); ok { //nolint:errorlint // it is returned as it is
				got = e.Err.Error()
			}
			if got != want {
				t.Errorf("%s: %v, want %s", url, err, want)
			}
		} else if err != nil {
			t.Errorf("%s: %v", url, err)
		}
	}
}
