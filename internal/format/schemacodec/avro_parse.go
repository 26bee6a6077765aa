package schemacodec

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/avro"

	"github.com/tridentd/tridentd/internal/base/safetext"
)

// laxNames accepts the names that Java does when it does not validate, such as namespaces with hyphens.
var laxNames = avro.WithLaxNames(func(string) error { return nil })

// ParseAvro parses a reader or writer schema in JSON. Like the Java library behind a registry, it accepts any names,
// and ignores invalid defaults and invalid logical types.
func ParseAvro(text string) (*AvroSchema, error) {
	text = safetext.Decode(text)
	parsed, err := new(avro.SchemaCache).Parse(text)
	if err != nil {
		if parsed, err = parseWithValidDefaults(text); err != nil {
			return nil, err
		}
	}
	return newAvroSchema(parsed)
}

// ParseAvroWriter is ParseAvro for the schema that a producer has used, whose defaults do not matter. refs are the
// schemas that it refers to, each listed after its own dependencies.
func ParseAvroWriter(text string, refs ...string) (*AvroSchema, error) {
	cache := new(avro.SchemaCache)
	parse := func(text string) (*avro.Schema, error) {
		parsed, err := cache.Parse(text, laxNames)
		if doc := stripAvro(text); err != nil && doc != nil {
			return cache.Parse(doc.text(), laxNames)
		}
		return parsed, err
	}
	for _, r := range refs {
		if _, err := parse(r); err != nil {
			return nil, fmt.Errorf("a schema that it refers to: %w", err)
		}
	}
	parsed, err := parse(text)
	if err != nil {
		return nil, err
	}
	return newAvroSchema(parsed)
}

// parseWithValidDefaults parses a schema without its invalid defaults, which it finds by bisection.
func parseWithValidDefaults(text string) (*avro.Schema, error) {
	doc := stripAvro(text)
	if doc == nil {
		return avro.Parse(text) // for its error
	}
	best, err := avro.Parse(doc.text(), laxNames)
	if err != nil {
		return nil, err
	}
	var restore func(defaults []strippedDefault)
	restore = func(defaults []strippedDefault) {
		for _, d := range defaults {
			d.owner["default"] = d.value
		}
		if parsed, err := avro.Parse(doc.text(), laxNames); err == nil {
			best = parsed
			return
		}
		for _, d := range defaults {
			delete(d.owner, "default")
		}
		if half := len(defaults) / 2; half > 0 {
			restore(defaults[:half])
			restore(defaults[half:])
		}
	}
	restore(doc.defaults)
	return best, nil
}

// strippedAvro is the JSON of a schema without the attributes that can be invalid although they do not affect the
// encoding.
type strippedAvro struct {
	root     any
	defaults []strippedDefault // inner ones first, because a record's default may rely on those of its fields
}

// strippedDefault is the default of a field or an enum.
type strippedDefault struct {
	owner map[string]any
	value any
}

// stripAvro returns nil if text is not JSON.
func stripAvro(text string) *strippedAvro {
	var s strippedAvro
	dec := json.NewDecoder(strings.NewReader(text))
	dec.UseNumber()
	if !json.Valid([]byte(text)) || dec.Decode(&s.root) != nil {
		return nil
	}
	s.strip(s.root)
	return &s
}

func (s *strippedAvro) strip(node any) {
	switch n := node.(type) {
	case []any:
		for _, e := range n {
			s.strip(e)
		}
	case map[string]any:
		for _, child := range []string{"type", "fields", "items", "values"} {
			s.strip(n[child])
		}
		if v, ok := n["default"]; ok {
			s.defaults = append(s.defaults, strippedDefault{n, v})
			delete(n, "default")
		}
		delete(n, "order")
		if n["logicalType"] == "decimal" && !validDecimal(n) {
			delete(n, "logicalType")
		}
	}
}

func validDecimal(node map[string]any) bool {
	text, _ := json.Marshal(node) // cannot fail for decoded JSON
	_, err := avro.Parse(string(text), laxNames)
	return err == nil && slices.Contains([]any{"bytes", "fixed"}, node["type"])
}

func (s *strippedAvro) text() string {
	text, _ := json.Marshal(s.root) // cannot fail for decoded JSON
	return string(text)
}
