package value

import (
	"encoding"
	"encoding/json"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"sync"

	"github.com/tridentd/tridentd/internal/base/jsontag"
	"github.com/tridentd/tridentd/internal/base/mem"
)

// This file decides which types and fields a JSON column can hold.

// storeTag is the key of the tag that replaces a field's json tag in the store. Unlike a trident tag, it has no effect
// on the codecs of sources and sinks, so a secret that is stored is not also published.
const storeTag = "tridentstore"

// rawOption in a storeTag stores a field without the marshaler of its type.
const rawOption = "raw"

func hasOption(sf reflect.StructField, key, option string) bool {
	return slices.Contains(strings.Split(sf.Tag.Get(key), ",")[1:], option)
}

func isRaw(sf reflect.StructField) bool { return hasOption(sf, storeTag, rawOption) }

// mayBeLost reports whether the user has declared that a field need not come back.
func mayBeLost(sf reflect.StructField) bool { return sf.Name == "_" || sf.Tag.Get("trident") == "-" }

// asStored returns sf as a JSON column treats it. An embedded message is an ordinary field.
func asStored(sf reflect.StructField) reflect.StructField {
	if tag := sf.Tag.Get(storeTag); tag != "" {
		sf.Tag = jsonTag(tag) + " " + sf.Tag // the first one counts
	}
	sf.Anonymous = sf.Anonymous && !isMessage(sf.Type)
	return sf
}

func jsonTag(value string) reflect.StructTag { return reflect.StructTag(fmt.Sprintf("json:%q", value)) }

// cached remembers the results of a function.
func cached[K comparable, R any](f func(K) R) func(K) R {
	var results sync.Map
	return func(k K) R {
		r, ok := results.Load(k)
		if !ok {
			r, _ = results.LoadOrStore(k, f(k))
		}
		return r.(R)
	}
}

// isExtended reports whether a type contains a Protobuf message or a storeTag. The stored format treats the fields of
// such a struct as addressable. Unmasking one field must not affect the others, so a tag with rawOption counts only on
// a hidden field, which needs a tag anyway.
var isExtended = cached(func(t reflect.Type) bool { return leadsToExtension(t, map[reflect.Type]bool{}) })

func leadsToExtension(t reflect.Type, seen map[reflect.Type]bool) bool {
	if seen[t] || marshalsJSON(t) {
		return false
	}
	seen[t] = true
	switch t.Kind() {
	case reflect.Pointer, reflect.Slice, reflect.Array, reflect.Map:
		return leadsToExtension(t.Elem(), seen)
	case reflect.Struct:
		return isMessage(t) || slices.ContainsFunc(slices.Collect(t.Fields()), func(sf reflect.StructField) bool {
			isTagged := sf.Tag.Get(storeTag) != "" && (!isRaw(sf) || sf.Tag.Get("json") == "-")
			return isTagged || sf.Tag.Get("json") != "-" && leadsToExtension(sf.Type, seen)
		})
	default:
		return false
	}
}

// has reports whether a pointer to t has the methods of I.
func has[I any](t reflect.Type) bool { return reflect.PointerTo(t).Implements(reflect.TypeFor[I]()) }

func implements[M, U any](t reflect.Type) bool {
	return t.Implements(reflect.TypeFor[M]()) && has[U](t)
}

func hasMarshaler(t reflect.Type) bool {
	return has[json.Marshaler](t) || has[encoding.TextMarshaler](t)
}

func hasUnmarshaler(t reflect.Type) bool {
	return has[json.Unmarshaler](t) || has[encoding.TextUnmarshaler](t)
}

func hasBothMethods(t reflect.Type) bool { return hasMarshaler(t) && hasUnmarshaler(t) }

// marshalsJSON reports whether encoding/json always uses the type's own methods, in both directions.
func marshalsJSON(t reflect.Type) bool {
	return implements[json.Marshaler, json.Unmarshaler](t) ||
		implements[encoding.TextMarshaler, encoding.TextUnmarshaler](t)
}

// isBuiltIn reports whether t is one of the two scalars whose methods need no check.
func isBuiltIn(t reflect.Type) bool {
	k := mem.KindOf(t)
	return k == mem.Time || k == mem.Decimal
}

// needsMethods reports whether t can only be stored through methods with pointer receivers, as big.Int.
func needsMethods(t reflect.Type) bool {
	return hasBothMethods(t) && !marshalsJSON(t) && (isExtended(t) || admission{}.parts(t, "", false) != nil)
}

func pointee(t reflect.Type) reflect.Type {
	if t.Kind() == reflect.Pointer {
		return t.Elem()
	}
	return t
}

// admission finds the reason why a JSON column cannot hold a type. It is the set of the types that it has visited.
type admission map[position]bool

func (seen admission) check(t reflect.Type, path string, raw bool) error {
	switch {
	case isBuiltIn(t), isMessage(t), !raw && hasBothMethods(t):
		return nil
	case !raw && hasMarshaler(t) && isExtended(t):
		return fmt.Errorf("%s has a marshaler, which would ignore the Protobuf messages and %s tags within it; "+
			"give it an unmarshaler too", path, storeTag)
	}
	return seen.parts(t, path, raw)
}

// parts checks a type without regard to its own methods.
func (seen admission) parts(t reflect.Type, path string, raw bool) error {
	at := position{Type: t, raw: raw}
	if seen[at] {
		return nil
	}
	seen[at] = true
	switch t.Kind() {
	case reflect.Chan, reflect.Func, reflect.Complex64, reflect.Complex128, reflect.UnsafePointer, reflect.Interface:
		return fmt.Errorf("%s is of kind %s; use strings, numbers, bools, decimals, times, and structs, slices, "+
			"maps and pointers of these", path, t.Kind())
	case reflect.Pointer:
		return seen.check(t.Elem(), path, raw)
	case reflect.Map:
		if k := t.Key(); !isPlainKey(k) && !implements[encoding.TextMarshaler, encoding.TextUnmarshaler](k) {
			return fmt.Errorf("%s has map keys of type %s, but JSON needs strings or integers; give the key type "+
				"MarshalText with a value receiver and UnmarshalText, or use a slice of pairs", path, k)
		}
		return seen.check(t.Elem(), path+"[]", raw)
	case reflect.Slice, reflect.Array:
		return seen.check(t.Elem(), path+"[]", raw)
	case reflect.Struct:
		for sf := range t.Fields() {
			if err := seen.field(asStored(sf), path+"."+sf.Name, raw); err != nil {
				return err
			}
		}
	}
	return nil
}

func (seen admission) field(sf reflect.StructField, path string, inRaw bool) error {
	tag := sf.Tag.Get("json")
	name, _, _ := strings.Cut(tag, ",")
	of := pointee(sf.Type)
	isFlattened := sf.Anonymous && name == "" && of.Kind() == reflect.Struct
	switch {
	case tag == "-":
		return nil
	case !sf.IsExported() && !sf.Anonymous:
		return fmt.Errorf(`%s is unexported; export it, tag it json:"-", or store its struct through MarshalJSON `+
			"and UnmarshalJSON", path)
	case isFlattened && (inRaw || !marshalsJSON(of)):
		return seen.parts(of, path, inRaw)
	}
	return seen.check(sf.Type, path, isRaw(sf))
}

// isPlainKey reports whether JSON can write a map key without its methods.
func isPlainKey(t reflect.Type) bool {
	k := t.Kind()
	return k == reflect.String || reflect.Int <= k && k <= reflect.Uintptr
}

// isReachable reports whether encoding/json can set a field of t. It cannot set an embedded field that is unexported,
// except for the fields that are promoted from a struct.
func isReachable(t reflect.Type, f jsontag.Field) bool {
	for n := 1; n < len(f.Index); n++ {
		if outer := t.FieldByIndex(f.Index[:n]); !outer.IsExported() && outer.Type.Kind() == reflect.Pointer {
			return false
		}
	}
	return f.Struct.IsExported()
}

// isBehindPointer reports whether a field of t is promoted through an embedded pointer.
func isBehindPointer(t reflect.Type, index []int) bool {
	for n := 1; n < len(index); n++ {
		if t.FieldByIndex(index[:n]).Type.Kind() == reflect.Pointer {
			return true
		}
	}
	return false
}
