// Package starter infers the fields of sampled records, and writes a first pipeline file for them.
package starter

import (
	"bytes"
	"encoding/json"
	"fmt"
	"iter"
	"maps"
	"slices"
	"strings"
)

// maxNesting is how many levels of JSON objects are listed field by field.
const maxNesting = 3

// Field is what a sample shows of one field.
type Field struct {
	Name    string
	Type    string // as in a pipeline file; empty if the field is left undeclared
	SQLType string // the type in SQL, if Type does not imply it
	Layout  string // the layout of a timestamp, if it needs one
	Note    note
	Example string

	values   []sampled
	nulls    []string // the nullTexts among the cells of a CSV column
	distinct int
}

// note says what the user has to decide, in the terms of each language.
type note struct{ yaml, sql string }

func plainNote(text string) note { return note{text, text} }

// sampled is a value that is not null.
type sampled struct {
	text string
	form form
}

// form is how a value is written.
type form uint8

const (
	cell form = iota // a cell of a CSV file
	jsonString
	jsonLiteral // a number, true or false
	jsonNested
)

// nullTexts are the spellings of null that exports use in columns of numbers and times.
var nullTexts = []string{"NA", "N/A", "n/a", "#N/A", "NULL", "null", "None", `\N`, "-"}

// Numbers rewrites a number of a CSV file with a decimal point and without separators. It returns other text unchanged,
// and an error if the number is ambiguous.
type Numbers func(dst, cell []byte) ([]byte, error)

// FromCSV returns the fields of CSV rows, and the texts that stand for null in them. Those apply to every column, so a
// spelling that occurs in a column of text, such as NA among country codes, is not one of them.
func FromCSV(columns []string, rows [][]string, plain Numbers) (fields []*Field, nulls []string) {
	count := map[string]int{}
	for _, name := range columns {
		count[strings.TrimSpace(name)]++
	}
	for i, name := range columns {
		name = strings.TrimSpace(name)
		if name == "" || count[name] > 1 {
			continue // a pipeline cannot name it
		}
		f := &Field{Name: name}
		for _, row := range rows {
			switch text := strings.TrimSpace(row[i]); {
			case slices.Contains(nullTexts, text):
				if !slices.Contains(f.nulls, text) {
					f.nulls = append(f.nulls, text)
				}
			case text != "":
				f.values = append(f.values, sampled{text, cell})
			}
		}
		f.infer(plain)
		if f.Type == "" && len(f.nulls) > 0 {
			f.Type = "string"
			f.Example = f.nulls[0]
			f.Note = note{}
		}
		fields = append(fields, f)
	}
	keepAsText(fields)
	for _, f := range fields {
		if f.Type != "string" {
			nulls = append(nulls, f.nulls...)
		}
	}
	slices.Sort(nulls)
	return fields, slices.Compact(nulls)
}

// keepAsText makes a string of each field whose type needs a spelling of null that a column of text holds.
func keepAsText(fields []*Field) {
	holders := map[string]string{} // by spelling, the first column of text with it
	for changed := true; changed; {
		changed = false
		for _, f := range fields {
			for _, text := range f.nulls {
				switch holder, held := holders[text]; {
				case f.Type == "string" && !held:
					holders[text], changed = f.Name, true
				case f.Type != "string" && held:
					typ, _ := f.column("csv")
					also := fmt.Sprintf(", which also makes it null in %q", holder)
					f.Note.yaml = fmt.Sprintf("%s with decode: {csv: {null_values: [%q]}}", f.Type, text) + also
					f.Note.sql = typ + " with " + option("null_values", text) + also
					f.Type = "string"
					f.SQLType = ""
					f.Layout = ""
					changed = true
				}
			}
		}
	}
}

// FromJSON returns the fields of JSON objects, in the order of their first occurrence. It ignores other documents.
func FromJSON(docs [][]byte) []*Field {
	c := collector{byName: map[string]*Field{}, objects: map[string]bool{}}
	for _, doc := range docs {
		c.object("", doc, 1)
	}
	// A field that is an object in some records and something else in others cannot be declared field by field.
	mixed := slices.DeleteFunc(slices.Sorted(maps.Keys(c.objects)), func(name string) bool {
		return len(c.byName[name].values) == 0
	})
	fields := slices.DeleteFunc(c.fields, func(f *Field) bool {
		return c.objects[f.Name] && len(f.values) == 0 ||
			slices.ContainsFunc(mixed, func(outer string) bool { return strings.HasPrefix(f.Name, outer+".") })
	})
	for _, f := range fields {
		if c.objects[f.Name] {
			f.values = append(f.values, sampled{"{…}", jsonNested})
		}
		f.infer(nil)
	}
	return fields
}

type collector struct {
	fields  []*Field
	byName  map[string]*Field
	objects map[string]bool // the fields whose members are listed
}

func (c *collector) object(prefix string, doc []byte, depth int) {
	for name, raw := range members(doc) {
		if name != "" && !slices.Contains(strings.Split(name, "."), "") {
			c.member(prefix+name, raw, depth)
		}
	}
}

// MemberNames returns the names in a JSON object, in their order; nil for any other document.
func MemberNames(doc []byte) (names []string) {
	for name := range members(doc) {
		names = append(names, name)
	}
	return names
}

// members yields the members of a JSON object, in their order.
func members(doc []byte) iter.Seq2[string, json.RawMessage] {
	return func(yield func(string, json.RawMessage) bool) {
		dec := json.NewDecoder(bytes.NewReader(doc))
		if start, err := dec.Token(); err != nil || start != json.Delim('{') {
			return
		}
		for dec.More() {
			key, err := dec.Token()
			var raw json.RawMessage
			if err != nil || dec.Decode(&raw) != nil {
				return
			}
			if name, _ := key.(string); !yield(name, raw) {
				return
			}
		}
	}
}

func (c *collector) member(name string, raw []byte, depth int) {
	f := c.byName[name]
	if f == nil {
		f = &Field{Name: name}
		c.fields = append(c.fields, f)
		c.byName[name] = f
	}
	switch first := raw[0]; {
	case first == 'n':
	case first == '{' && depth < maxNesting:
		c.objects[name] = true
		c.object(name+".", raw, depth+1)
	case first == '{' || first == '[':
		f.values = append(f.values, sampled{string(raw), jsonNested})
	case first == '"':
		var text string
		_ = json.Unmarshal(raw, &text) // the decoder has validated it
		f.values = append(f.values, sampled{text, jsonString})
	default:
		f.values = append(f.values, sampled{string(raw), jsonLiteral})
	}
}
