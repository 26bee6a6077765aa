// Package jsontag interprets the json tags of struct fields as encoding/json does.
package jsontag

import (
	"cmp"
	"reflect"
	"slices"
	"strings"
	"unicode"

	"github.com/tridentd/tridentd/internal/base/sorting"
)

// Field is a struct field that encoding/json reads and writes.
type Field struct {
	Name     string // in JSON
	Index    []int  // the path through embedded structs and pointers to them
	Struct   reflect.StructField
	Tagged   bool // the name comes from the tag
	Quoted   bool // the tag's option "string" applies
	Optional bool // the tag has the option omitempty or omitzero

	ambiguous bool // its struct is embedded more than once at one depth
}

// Fields returns the fields of a struct in declaration order, including those promoted from embedded structs. Of the
// fields with one name the shallowest wins, then a tagged one. If that leaves several, none is used.
func Fields(t reflect.Type) []Field {
	return FieldsWith(t, func(sf reflect.StructField) reflect.StructField { return sf })
}

// Rewrite returns the declaration to use in place of a field's own.
type Rewrite func(reflect.StructField) reflect.StructField

// FieldsWith is like Fields for the rewritten declarations of the fields.
func FieldsWith(t reflect.Type, rewrite Rewrite) []Field {
	all := candidates(t, rewrite)
	rank := func(f Field) int {
		if f.Tagged {
			return 2 * len(f.Index)
		}
		return 2*len(f.Index) + 1
	}
	return slices.DeleteFunc(slices.Clone(all), func(f Field) bool {
		return slices.ContainsFunc(all, func(o Field) bool {
			return o.Name == f.Name && rank(o) <= rank(f) && (o.ambiguous || !slices.Equal(o.Index, f.Index))
		})
	})
}

// embedding is a struct whose fields are promoted.
type embedding struct {
	of    reflect.Type
	index []int
}

// candidates lists the fields of t before conflicts are resolved. Like encoding/json it goes breadth first and visits
// each struct type once. So a struct that is embedded twice loses its own fields, but not those that it embeds in turn.
func candidates(t reflect.Type, rewrite Rewrite) (all []Field) {
	visited := map[reflect.Type]bool{}
	for level := []embedding{{of: t}}; len(level) > 0; {
		var next []embedding
		for i, e := range level {
			if visited[e.of] {
				continue
			}
			visited[e.of] = true
			twice := slices.ContainsFunc(level[i+1:], func(o embedding) bool { return o.of == e.of })
			fields, embedded := e.members(twice, rewrite)
			all = append(all, fields...)
			next = append(next, embedded...)
		}
		level = next
	}
	sorting.Sort(all, func(a, b Field) int { return slices.Compare(a.Index, b.Index) })
	return all
}

// members returns the struct's own fields and the structs that it embeds.
func (e embedding) members(ambiguous bool, rewrite Rewrite) (fields []Field, structs []embedding) {
	for sf := range e.of.Fields() {
		sf = rewrite(sf)
		of := sf.Type
		if of.Kind() == reflect.Pointer && of.Name() == "" {
			of = of.Elem()
		}
		embedded := sf.Anonymous && of.Kind() == reflect.Struct
		if !sf.IsExported() && !embedded || sf.Tag.Get("json") == "-" {
			continue
		}
		name, options := parse(sf)
		at := slices.Concat(e.index, sf.Index)
		if embedded && name == "" {
			structs = append(structs, embedding{of, at})
			continue
		}
		kind := of.Kind()
		scalar := kind == reflect.String || reflect.Bool <= kind && kind <= reflect.Float64
		fields = append(fields, Field{
			Name: cmp.Or(name, sf.Name), Index: at, Struct: sf, Tagged: name != "", ambiguous: ambiguous,
			Quoted:   scalar && slices.Contains(options, "string"),
			Optional: slices.Contains(options, "omitempty") || slices.Contains(options, "omitzero"),
		})
	}
	return fields, structs
}

// parse splits a field's json tag. The name is empty if the tag has none, or one that encoding/json ignores.
func parse(sf reflect.StructField) (name string, options []string) {
	parts := strings.Split(sf.Tag.Get("json"), ",")
	if strings.ContainsFunc(parts[0], func(r rune) bool {
		return !unicode.IsLetter(r) && !unicode.IsDigit(r) && !strings.ContainsRune("!#$%&()*+-./:;<=>?@[]^_{|}~ ", r)
	}) {
		return "", parts[1:]
	}
	return parts[0], parts[1:]
}
