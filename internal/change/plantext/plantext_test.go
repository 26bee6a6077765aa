package plantext

import (
	"fmt"
	"reflect"
	"slices"
	"testing"
)

// The texts in these tests are spelled as released stores have them.

// awkwardNames contain the separators of the formats.
var awkwardNames = []string{"a", "a b", "a, b", "a; fields b", "a]", "types", "a types b", "a dates [", "a\nb"}

func roundTrip[T fmt.Stringer](t *testing.T, value T, text string, decoded T) {
	t.Helper()
	if value.String() != text {
		t.Errorf("%#v is encoded as %q, want %q", value, value.String(), text)
	}
	if !reflect.DeepEqual(decoded, value) {
		t.Errorf("%q is decoded as %#v, want %#v", text, decoded, value)
	}
}

func TestTable(t *testing.T) {
	for text, table := range map[string]Table{
		"latest by id":                      {Keeps: "latest by id"},
		"rows with duplicates; fields a, b": {Keeps: "rows with duplicates", Fields: []string{"a", "b"}},
	} {
		roundTrip(t, table, text, ParseTable(text, nil, nil))
	}
	for _, name := range awkwardNames {
		table := Table{Keeps: "latest by " + name, Fields: []string{name, "n"}, Options: "; history 1h0m0s"}
		text := "latest by " + name + "; fields " + name + ", n; history 1h0m0s"
		roundTrip(t, table, text, ParseTable(text, []string{name}, table.Fields))
	}
}

func TestDecoder(t *testing.T) {
	for text, d := range map[string]Decoder{
		"decode json": {Format: "json"},
		`decode csv types at timestamp layout "%d, \"%m\"" zone Europe/Paris, unit price int`: {
			Format:  "csv",
			Columns: []Column{{"at", "timestamp" + Layout(`%d, "%m"`) + Zone("Europe/Paris")}, {"unit price", "int"}},
		},
	} {
		roundTrip(t, d, text, ParseDecoder(text, nil))
	}
	for _, name := range awkwardNames {
		names := []string{"z", name}
		d := Decoder{Format: "debezium" + Dates(names) + " flattened", Columns: []Column{{name, "any"}, {"z", "any"}}}
		types := " types " + name + " any, z any"
		text := "decode debezium dates [" + name + " z] flattened" + types
		roundTrip(t, d, text, ParseDecoder(text, names))
		text = "decode debezium flattened" + types
		roundTrip(t, d.WithoutDates(names), text, ParseDecoder(text, names))
	}
}

func TestTypeSetting(t *testing.T) {
	for _, name := range awkwardNames {
		text := TypeSetting(name)
		if got, ok := ParseTypeSetting(text); !ok || got != name || text != "type of column "+name {
			t.Errorf("%q is encoded as %q, and decoded as %q, %t", name, text, got, ok)
		}
	}
	if _, ok := ParseTypeSetting("decode"); ok {
		t.Error("another setting is taken for a type")
	}
}

func TestLookup(t *testing.T) {
	for text, l := range map[string]Lookup{
		"state_query in seen":               {GoStateQuery, "seen", ""},
		"lookup in users":                   {GoLookup, "users", ""},
		"lookup in by":                      {GoLookup, "by", ""},
		"lookup in by as of the event time": {GoLookup, "by", "as of the event time"},
		"lookup users by id as u inner":     {YAMLLookup, "users", "by id as u inner"},
		"lookup in by id as u":              {YAMLLookup, "in", "by id as u"},
	} {
		decoded, _ := ParseLookup(text)
		roundTrip(t, l, text, decoded)
	}
	if l, ok := ParseLookup("filter lookup in users"); ok {
		t.Errorf("a filter is decoded as %#v", l)
	}
}

func TestInput(t *testing.T) {
	const text = "kafka topics a, b (read_committed)"
	in := Input{Before: "kafka topics ", Items: []string{"a", "b"}, After: " (read_committed)"}
	roundTrip(t, in, text, ParseInput(text, in.Items)[0])

	var before []string
	for _, reading := range ParseInput("files files", []string{"files"}) {
		before = append(before, reading.Before)
	}
	if !slices.Equal(before, []string{"", "files "}) {
		t.Errorf("an ambiguous list is found after %q", before)
	}
}

func TestTraits(t *testing.T) {
	for _, c := range []struct {
		encoded, text string
		traits        Traits
	}{
		{Avro("1f"), "avro schema 1f", Traits{Avro: true}},
		{WithRegistryIDs(Avro("1f")), "avro schema 1f, ids of a registry", Traits{Avro: true}},
		{Debezium("json at" + Zone("UTC")), "debezium json at zone UTC", Traits{Debezium: true, Zone: true}},
		{"wrapped " + Debezium("json"), "wrapped debezium json", Traits{Debezium: true}},
	} {
		if got := ParseTraits(c.text); c.encoded != c.text || got != c.traits {
			t.Errorf("%q is encoded as %q, and has the traits %+v", c.text, c.encoded, got)
		}
	}
}
