package value

import (
	"bytes"
	"encoding/json"
	"reflect"
)

// oneWay reads the output of a marshaler that has no unmarshaler. Only its author knows whether it has called the
// marshalers of its parts, so their unmarshalers are used only if that reproduces more of the text. After an edit of the
// type, neither way reproduces all of it.
func (r jsonReader) oneWay(f *JSONForm, text []byte, target reflect.Value) error {
	err := r.parts(f, text, target)
	if f.isKey || f.quoted && err == nil {
		return err
	}
	if err != nil {
		target.SetZero()
		return readStandard(text, target)
	}
	byParts, _ := f.marshal(target) // a failure reproduces nothing
	if bytes.Equal(byParts, text) {
		return nil
	}
	complete(text, target, func(other reflect.Value) bool {
		byMethods, _ := f.marshal(other)
		stored := jsonTree(text)
		return commonLeaves(stored, jsonTree(byMethods)) > commonLeaves(stored, jsonTree(byParts))
	})
	return nil
}

// jsonTree decodes a text without rounding its numbers. It returns nil for an invalid one.
func jsonTree(text []byte) (tree any) {
	d := json.NewDecoder(bytes.NewReader(text))
	d.UseNumber()
	if d.Decode(&tree) != nil {
		return nil
	}
	return tree
}

// commonLeaves counts the scalars that two results of jsonTree have at the same paths.
func commonLeaves(a, b any) (n int) {
	switch a := a.(type) {
	case map[string]any:
		other, _ := b.(map[string]any)
		for name, member := range a { // order: the result is a sum
			n += commonLeaves(member, other[name])
		}
	case []any:
		other, _ := b.([]any)
		for i := range min(len(a), len(other)) {
			n += commonLeaves(a[i], other[i])
		}
	default:
		if a == b {
			return 1
		}
	}
	return n
}
