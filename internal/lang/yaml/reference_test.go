package yaml

import (
	"bytes"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/goccy/go-yaml"

	"github.com/tridentd/tridentd/internal/lang/setting"
)

// TestPublished compares the published reference and schema with the grammar. With -rewrite it writes them.
func TestPublished(t *testing.T) {
	for name, want := range map[string][]byte{"pipeline.md": Reference(), "pipeline.schema.json": Schema()} {
		path := filepath.Join("..", "..", "..", "docs", "reference", name)
		if flag.Lookup("rewrite").Value.String() == "true" {
			if err := os.WriteFile(path, want, 0o644); err != nil {
				t.Fatal(err)
			}
			continue
		}
		got, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		if !bytes.Equal(got, want) {
			t.Errorf("%s is not what the grammar says; write it again with `go test ./internal/lang/yaml -run TestPublished -rewrite`", path)
		}
	}
}

// TestGrammarIsDescribed asks for a description of everything that can be written.
func TestGrammarIsDescribed(t *testing.T) {
	var walk func(path string, f *setting.Field)
	walk = func(path string, f *setting.Field) {
		if f.Name != "" && f.Doc == "" && f.Name != "source" && f.Name != "state" && f.Name != "stream" && f.Name != "step" && f.Name != "sink" && f.Name != "query" {
			t.Errorf("%s has no description: give its field a doc (or its connector.Setting a Doc) of whole sentences, "+
				"then run `go test ./internal/lang/yaml -run TestPublished -rewrite`", path)
		}
		if f.Doc != "" && !strings.HasSuffix(f.Doc, ".") {
			t.Errorf("%s: end the description with a full stop: %s", path, f.Doc)
		}
		if strings.Contains(f.Doc, "|") || !strings.Contains(f.Example, "\n") && strings.Contains(f.Example, "|") {
			t.Errorf("%s: remove the | from the description or the example: it would split the table's cell", path)
		}
		if f.Example != "" {
			var v map[string]any
			if err := yaml.Unmarshal([]byte(f.Example), &v); err != nil {
				t.Errorf("%s: the example is not YAML: %v", path, err)
			} else if _, ok := v[f.Name]; !ok {
				t.Errorf("%s: the example is of something else: %s", path, f.Example)
			}
		}
		seen := map[string]bool{}
		for _, c := range f.Fields {
			if seen[c.Name] {
				t.Errorf("%s.%s is there twice", path, c.Name)
			}
			seen[c.Name] = true
			walk(path+"."+c.Name, c)
		}
		for _, c := range []*setting.Field{f.Item, f.EnumOr} {
			if c != nil {
				walk(path+"[]", c)
			}
		}
	}
	walk("", grammar())
}

func TestReferenceHasEverySetting(t *testing.T) {
	page := string(Reference())
	var walk func(path string, f *setting.Field)
	walk = func(path string, f *setting.Field) {
		for _, c := range inner(f).Fields {
			row := `(?m)^\| \[?` + "`" + regexp.QuoteMeta(c.Name) + "`.* \\| " + regexp.QuoteMeta(c.Doc)
			if !regexp.MustCompile(row).MatchString(page) {
				t.Errorf("%s.%s is in no table: add {{options %s}} to the step's section in reference.md", path, c.Name, c.Of)
			}
			walk(path+"."+c.Name, c)
		}
	}
	walk("", grammar())
}

func TestReferenceDescribesAGroupOnce(t *testing.T) {
	host := &setting.Field{Name: "host", Kind: setting.String, Required: true, Doc: "The host."}
	user := &setting.Field{Name: "user", Kind: setting.String, Doc: "The user."}
	admin := &setting.Field{Name: "user", Kind: setting.String, Default: "admin", Doc: "The user."}
	p := &referencePage{section: "First server"}
	p.writeTable("", []*setting.Field{host, user})

	p.out.Reset()
	p.section = "Second server"
	p.writeTable("", []*setting.Field{host, user})
	want := "Settings as in [First server](#first-server): `host` (required), `user`.\n"
	if got := p.out.String(); got != want {
		t.Errorf("a repeated group: got %q, want %q", got, want)
	}

	p.out.Reset()
	p.writeTable("", []*setting.Field{host, admin})
	if got := p.out.String(); !strings.Contains(got, "| admin |") || !strings.Contains(got, "The host.") {
		t.Errorf("a group with another default is not described in full:\n%s", got)
	}
}

func TestReferenceHasALongDescriptionOnce(t *testing.T) {
	doc := strings.Repeat("x", shortDescription) + "."
	p := &referencePage{section: "First server"}
	p.writeTable("", []*setting.Field{{Name: "user", Kind: setting.String, Doc: doc}})
	p.section = "Second server"
	p.writeTable("", []*setting.Field{{Name: "user", Kind: setting.String, Default: "admin", Doc: doc}})

	const want = "| `user` | text | admin | See [First server](#first-server). |\n"
	if got := p.out.String(); strings.Count(got, doc) != 1 || !strings.HasSuffix(got, want) {
		t.Errorf("want the description once, and then the row %q:\n%s", want, got)
	}
}

// The examples are parts of a file: some of its sections, or a list of steps.
func TestReferenceExamplesFitTheGrammar(t *testing.T) {
	var schema map[string]any
	if err := json.Unmarshal(Schema(), &schema); err != nil {
		t.Fatal(err)
	}
	delete(schema, "required")
	examples := regexp.MustCompile("(?s)```yaml\n(.*?)```").FindAllStringSubmatch(referenceText, -1)
	if len(examples) == 0 {
		t.Fatal("no examples")
	}
	for _, m := range examples {
		var v any
		text, err := yaml.YAMLToJSON([]byte(m[1]))
		if err := errors.Join(err, json.Unmarshal(text, &v)); err != nil {
			t.Fatalf("%v:\n%s", err, m[1])
		}
		if steps, ok := v.([]any); ok {
			v = map[string]any{"streams": map[string]any{"s": map[string]any{"from": "in", "steps": steps}}}
		}
		if why := conforms(schema, v); why != "" {
			t.Errorf("%s:\n%s", why, m[1])
		}
	}
}

// TestSchemaIsClosed checks that no object takes unknown fields.
func TestSchemaIsClosed(t *testing.T) {
	var s map[string]any
	if err := json.Unmarshal(Schema(), &s); err != nil {
		t.Fatal(err)
	}
	var walk func(path string, v any)
	walk = func(path string, v any) {
		switch v := v.(type) {
		case map[string]any:
			if _, ok := v["properties"].(map[string]any); ok && v["type"] == "object" {
				if v["additionalProperties"] != false {
					t.Errorf("%s takes unknown fields", path)
				}
			}
			for k, c := range v {
				walk(path+"/"+k, c)
			}
		case []any:
			for _, c := range v {
				walk(path, c)
			}
		}
	}
	walk("", s)
	if s["additionalProperties"] != false {
		t.Error("the file takes unknown fields")
	}
}

// conforms tells why a value doesn't fit a schema; empty if it does. It knows what Schema uses.
func conforms(s map[string]any, v any) string {
	fits := func(s any, v any) bool { return conforms(s.(map[string]any), v) == "" }
	str, isString := v.(string)
	if p, ok := s["pattern"].(string); ok && isString && !regexp.MustCompile(p).MatchString(str) {
		return fmt.Sprintf("%q doesn't match %s", str, p)
	}
	if types := s["type"]; types != nil {
		list, ok := types.([]any)
		if !ok {
			list = []any{types}
		}
		if !slices.Contains(list, any(typeName(v))) && !(typeName(v) == "integer" && slices.Contains(list, any("number"))) {
			return fmt.Sprintf("%v is %s, not %v", v, typeName(v), types)
		}
	}
	if e, ok := s["enum"].([]any); ok && !slices.Contains(e, v) {
		return fmt.Sprintf("%v is none of %v", v, e)
	}
	if least, ok := s["minimum"].(float64); ok && v.(float64) < least {
		return fmt.Sprintf("%v is below %v", v, least)
	}
	if any, ok := s["anyOf"].([]any); ok && !slices.ContainsFunc(any, func(s interface{}) bool { return fits(s, v) }) {
		return fmt.Sprintf("%v fits none", v)
	}
	if one, ok := s["oneOf"].([]any); ok {
		n := 0
		for _, s := range one {
			if fits(s, v) {
				n++
			}
		}
		if n != 1 {
			return fmt.Sprintf("%v fits %d of what it may fit one", v, n)
		}
	}
	switch v := v.(type) {
	case map[string]any:
		required, _ := s["required"].([]any)
		for _, r := range required {
			if _, ok := v[r.(string)]; !ok {
				return fmt.Sprintf("%v is missing", r)
			}
		}
		props, _ := s["properties"].(map[string]any)
		for k, c := range v {
			sub, known := props[k].(map[string]any)
			if names, ok := s["propertyNames"]; ok && !fits(names, k) {
				return k + " is no name"
			}
			if !known {
				more, ok := s["additionalProperties"].(map[string]any)
				if !ok && s["additionalProperties"] != nil {
					return k + " is unknown"
				}
				sub = more
			}
			if why := conforms(sub, c); why != "" {
				return k + ": " + why
			}
		}
	case []any:
		items, _ := s["items"].(map[string]any)
		for _, c := range v {
			if why := conforms(items, c); why != "" {
				return why
			}
		}
	}
	return ""
}

func typeName(v any) string {
	switch v := v.(type) {
	case string:
		return "string"
	case bool:
		return "boolean"
	case float64:
		if v == math.Trunc(v) {
			return "integer"
		}
		return "number"
	case map[string]any:
		return "object"
	case []any:
		return "array"
	}
	return "null"
}

// TestSchema holds files against the schema: what Parse takes and refuses for its shape, the schema does.
func TestSchema(t *testing.T) {
	var schema map[string]any
	if err := json.Unmarshal(Schema(), &schema); err != nil {
		t.Fatal(err)
	}
	check := func(src string) string {
		j, err := yaml.YAMLToJSON([]byte(src))
		if err != nil {
			t.Fatal(err)
		}
		var v any
		if err := json.Unmarshal(j, &v); err != nil {
			t.Fatal(err)
		}
		return conforms(schema, v)
	}
	for _, file := range []string{"flights/flights.yaml", "words/words.yaml"} {
		src, err := os.ReadFile(filepath.Join(examples, file))
		if err != nil {
			t.Fatal(err)
		}
		if why := check(string(src)); why != "" {
			t.Errorf("%s: %s", file, why)
		}
	}
	if why := check(wide); why != "" {
		t.Errorf("the pipeline of all operators: %s", why)
	}
	base := "pipeline: p\nsources: {s: {file: {paths: [a]}, decode: csv}}\nstreams: {x: {from: s, steps: [{aggregate: {n: count()}}]}}\n"
	if why := check(base); why != "" {
		t.Fatalf("the base: %s", why)
	}
	for _, bad := range []string{
		strings.Replace(base, "pipeline: p", "pipeline: a.b", 1),
		strings.Replace(base, "pipeline: p", "", 1),
		strings.Replace(base, "paths", "path", 1),
		strings.Replace(base, "csv", "xml", 1),
		strings.Replace(base, "decode", "kafka: {topics: [t]}, decode", 1),
		strings.Replace(base, "aggregate", "filter: a, aggregate", 1),
		strings.Replace(base, "count()", "count", 1),
		base + "batch: {max_records: 0}\n",
		base + "batch: {interval: soon}\n",
		base + "batch: {max_bytes: 1XB}\n",
		base + "dead_letters: {}\n",
		base + "sinks: {k: {from: x}}\n",
	} {
		if check(bad) == "" {
			t.Errorf("the schema takes\n%s", bad)
		}
	}
}
