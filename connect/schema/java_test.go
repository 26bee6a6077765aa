package schema

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/connect/schema/schematest"
)

func TestARefusedTokenIsRetriedOnceItHasWorked(t *testing.T) {
	server := schematest.New(t)
	id := server.Add("s", "AVRO", avroText)
	path := filepath.Join(t.TempDir(), "token")
	if err := os.WriteFile(path, []byte("old"), 0o600); err != nil {
		t.Fatal(err)
	}
	r, err := New(Config{URLs: []string{server.URL}, TokenFile: path})
	if err != nil {
		t.Fatal(err)
	}
	for _, want := range []batch.Kind{batch.Permanent, batch.Transient} {
		server.RequireToken("new")
		if _, err := r.AvroSubject("s", avroText, false).Head(t.Context()); err == nil || batch.KindOf(err) != want {
			t.Errorf("%v, want the kind %v", err, want)
		}
		server.RequireToken("old")
		if _, err := r.avroNumbered(t.Context(), id); err != nil {
			t.Fatal(err)
		}
	}
}

func TestANewSchemaKeepsItsScales(t *testing.T) {
	record := func(field, typ string) string {
		return fmt.Sprintf(`{"type":"record","name":"R","fields":[{"name":%q,"type":["null",%s]}]}`, field, typ)
	}
	price := func(precision, scale int) string {
		return record("price", fmt.Sprintf(`{"type":"bytes","logicalType":"decimal","precision":%d,"scale":%d}`, precision, scale))
	}
	text := record("price", `"string"`)
	for name, c := range map[string]struct {
		versions     []string
		schema, want string
	}{
		"wider":      {[]string{price(8, 2)}, price(12, 2), "<nil>"},
		"rescaled":   {[]string{price(8, 2)}, price(8, 4), "numeric(38,2)"},
		"returned":   {[]string{price(8, 2), record("n", `"int"`)}, price(8, 4), "scale 2 in version 1"},
		"to text":    {[]string{price(8, 2)}, text, "a string or bytes in the sink's schema"},
		"from text":  {[]string{text}, price(8, 2), "cast the column to text"},
		"registered": {[]string{price(8, 2), price(8, 4)}, price(8, 2), "<nil>"},
		"accepted":   {[]string{price(8, 2), price(8, 4)}, price(9, 4), "<nil>"},
	} {
		server := schematest.New(t)
		for _, version := range c.versions {
			server.Add("s", "AVRO", version)
		}
		_, err := newRegistry(t, server.URL).AvroSubject("s", c.schema, true).Head(t.Context())
		if got := fmt.Sprintf("%v %+v", err, remedyOf(err)); !strings.Contains(got, c.want) {
			t.Errorf("%s: %s, want %q", name, got, c.want)
		}
	}
}

func remedyOf(err error) string {
	if e, ok := errors.AsType[*batch.Error](err); ok {
		return e.Remedy
	}
	return ""
}

// Confluent's serializers write the bytes as they are after the ID.
func TestTheSchemaBytesHasNoLength(t *testing.T) {
	server := schematest.New(t)
	f := Avro[[]byte](`"bytes"`).Registry(newRegistry(t, server.URL))
	record := &batch.Record{Value: append(AppendID(nil, server.Add("t-value", "AVRO", `"bytes"`)), "\x04ab"...)}
	var got []byte
	if err := f.New().Decode(record, &got); err != nil || string(got) != "\x04ab" {
		t.Errorf("read %q, %v", got, err)
	}
	encode, _, err := f.Writer("t")
	if err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{"", strings.Repeat("x", 200)} {
		if got, err := encode(nil, []byte(want)); err != nil || got == nil || string(got) != want {
			t.Errorf("wrote %q, %v, want %q", got, err, want)
		}
	}
}

func TestAMissingTokenFileIsRetriedOnceItHasWorked(t *testing.T) {
	server := schematest.New(t)
	id := server.Add("s", "AVRO", avroText)
	path := filepath.Join(t.TempDir(), "token")
	r, err := New(Config{URLs: []string{server.URL}, TokenFile: path})
	if err != nil {
		t.Fatal(err)
	}
	for _, want := range []batch.Kind{batch.Permanent, batch.Transient} {
		if _, err := r.AvroSubject("s", avroText, false).Head(t.Context()); err == nil || batch.KindOf(err) != want {
			t.Errorf("%v, want the kind %v", err, want)
		}
		if err := os.WriteFile(path, []byte("token"), 0o600); err != nil {
			t.Fatal(err)
		}
		if _, err := r.avroNumbered(t.Context(), id); err != nil {
			t.Fatal(err)
		}
		if err := os.Remove(path); err != nil {
			t.Fatal(err)
		}
	}
}
