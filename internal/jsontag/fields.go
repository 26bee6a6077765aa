// Package jsontag interprets the json tags of struct fields as encoding/json does.
package jsontag

import (
	"cmp"
	"reflect"
	"slices"
	"strings"
	"unicode"
)

// Field is a struct field that encoding/json reads and writes.
type Field struct {
	Name     string // in JSON
	Index    []int  // the path through embedded structs and pointers to them
	Struct   reflect.StructField
	Tagged   bool // the name comes from the tag
	Quoted   bool // the option string applies
	Optional bool // the tag has the option omitempty or omitzero
}

// Fields returns the fields of a struct in declaration order, including those promoted from embedded structs. Of the
// fields with one name the shallowest wins, then a tagged one. If that leaves several, none is used.
func Fields(t reflect.Type) []Field {
	all := candidates(t, nil, nil)
	rank := func(f Field) int {
		if f.Tagged {
			return 2 * len(f.Index)
		}
		return 2*len(f.Index) + 1
	}
	return slices.DeleteFunc(slices.Clone(all), func(f Field) bool {
		return slices.ContainsFunc(all, func(o Field) bool {
			return o.Name == f.Name && rank(o) <= rank(f) && !slices.Equal(o.Index, f.Index)
		})
	})
}

// candidates lists the fields of t, which is embedded at index within the outer structs, before conflicts are resolved.
func candidates(t reflect.Type, index []int, outer []reflect.Type) (all []Field) {
	if slices.Contains(outer, t) {
		return nil
	}
	for sf := range t.Fields() {
		of := sf.Type
		if of.Kind() == reflect.Pointer && of.Name() == "" {
			of = of.Elem()
		}
		embedded := sf.Anonymous && of.Kind() == reflect.Struct
		if !sf.IsExported() && !embedded || sf.Tag.Get("json") == "-" {
			continue
		}
		name, options := parse(sf)
		at := slices.Concat(index, sf.Index)
		if embedded && name == "" {
			all = append(all, candidates(of, at, append(slices.Clip(outer), t))...)
			continue
		}
		kind := of.Kind()
		scalar := kind == reflect.String || reflect.Bool <= kind && kind <= reflect.Float64
		all = append(all, Field{
			Name: cmp.Or(name, sf.Name), Index: at, Struct: sf, Tagged: name != "",
			Quoted:   scalar && slices.Contains(options, "string"),
			Optional: slices.Contains(options, "omitempty") || slices.Contains(options, "omitzero"),
		})
	}
	return all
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
