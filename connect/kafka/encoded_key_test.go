package kafka_test

import (
	"strings"
	"testing"

	"github.com/tridentd/tridentd/connect/kafka"
	"github.com/tridentd/tridentd/connect/schema"
	"github.com/tridentd/tridentd/connect/schema/schematest"
)

// A sink compares the description with that of its earlier keys, which had a length.
func TestAKeyWithoutItsLengthIsAnotherFormat(t *testing.T) {
	registry, err := schema.New(schema.Config{URLs: []string{schematest.New(t).URL}})
	if err != nil {
		t.Fatal(err)
	}
	values := kafka.JSON[string, string](kafka.New("127.0.0.1:1"), "t", nil)
	key := func(v string) []byte { return []byte(v) }
	for text, want := range map[string]bool{`"bytes"`: true, `["null","bytes"]`: false} {
		described := kafka.EncodedKey(values, key, schema.Avro[[]byte](text).Registry(registry)).Describe()
		if strings.Contains(described, "without length") != want {
			t.Errorf("%s: %s", text, described)
		}
	}
}
