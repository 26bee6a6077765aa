package gotype

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/tridentd/tridentd/internal/base/shape"
	"github.com/tridentd/tridentd/internal/base/value"
)

// Stored JSON can have members for fields that its type has lost. They stay until the pipeline writes the row or a
// migration drops the field, because the field may return after a rollback.

// RestoreRemoved returns a function that copies the values of removed fields from a value of the shape was to its new
// encoding. It returns nil if there can be none.
func (t *Type) RestoreRemoved(was *shape.Shape) func(stored, rewritten []byte) ([]byte, error) {
	is := shape.Compare(was, t.Shape).Kept
	if !contains(is, hasRemoved) {
		return nil
	}
	columns := []shape.Field{{Shape: *is}}
	origins := []int{0}
	if t.Encoding == Row {
		columns = is.Fields
		origins = shape.Origins(was, is)
	}
	return func(stored, rewritten []byte) (out []byte, err error) {
		before, errBefore := splitColumns(stored)
		after, errAfter := splitColumns(rewritten)
		err = errors.Join(errBefore, errAfter)
		for i := 0; i < len(after) && err == nil; i++ {
			if column := &columns[i].Shape; contains(column, hasRemoved) {
				after[i], err = objectEdit(copyRemoved).column(after[i], before[origins[i]], shape.Root(column))
			}
			out = value.AppendBinary(out, after[i])
		}
		return out, err
	}
}

func splitColumns(row []byte) (columns []value.Value, _ error) {
	for len(row) > 0 {
		v, rest, err := value.ViewBinary(row)
		if err != nil {
			return nil, err
		}
		columns = append(columns, v)
		row = rest
	}
	return columns, nil
}

func hasRemoved(s *shape.Shape) bool { return len(s.Removed) > 0 }
func hasDropped(s *shape.Shape) bool { return len(s.Dropped) > 0 }

// contains reports whether a shape or one of its parts matches.
func contains(s *shape.Shape, matches func(*shape.Shape) bool) bool {
	inField := func(f shape.Field) bool { return contains(&f.Shape, matches) }
	return s != nil && (matches(s) || contains(s.Elem, matches) || slices.ContainsFunc(s.Fields, inField))
}

// members is a JSON object.
type members map[string]json.RawMessage

// named returns the member that package encoding/json would decode into a field, or nil.
func (m members) named(field string) json.RawMessage {
	if member, ok := m[field]; ok {
		return member
	}
	for _, name := range slices.Sorted(maps.Keys(m)) {
		if strings.EqualFold(name, field) {
			return m[name]
		}
	}
	return nil
}

// objectEdit changes the members of a struct within JSON. stored is the same struct in an earlier text, or nil.
type objectEdit func(n *shape.Node, object, stored members)

func copyRemoved(n *shape.Node, object, stored members) {
	for _, name := range n.Removed {
		if member := stored.named(name); member != nil && fieldFor(n, name) < 0 {
			object[name] = member
		}
	}
}

func deleteDropped(n *shape.Node, object, _ members) {
	maps.DeleteFunc(object, func(name string, _ json.RawMessage) bool {
		if i := fieldFor(n, name); i >= 0 {
			return slices.Contains(n.Dropped, n.Fields[i].Name)
		}
		return slices.ContainsFunc(n.Dropped, func(dropped string) bool { return strings.EqualFold(dropped, name) })
	})
}

// fieldFor returns the index of the field into which package encoding/json decodes a member, or -1.
func fieldFor(n *shape.Node, member string) int {
	if i := slices.IndexFunc(n.Fields, func(f shape.Field) bool { return f.Name == member }); i >= 0 {
		return i
	}
	return slices.IndexFunc(n.Fields, func(f shape.Field) bool { return strings.EqualFold(f.Name, member) })
}

// column edits each struct in a column of the kind shape.JSON.
func (edit objectEdit) column(v, stored value.Value, n *shape.Node) (value.Value, error) {
	if v.IsNull() {
		return v, nil
	}
	text, err := edit.text(value.AppendJSON(nil, v), value.AppendJSON(nil, stored), n.Element())
	return value.JSONOf(string(text)), err
}

// text edits each struct in a JSON text. A part without a change keeps its bytes.
func (edit objectEdit) text(text, stored []byte, n *shape.Node) ([]byte, error) {
	switch n.Kind {
	case shape.Nullable:
		return edit.text(text, stored, n.Element())
	case shape.Slice, shape.Array:
		return edit.array(text, stored, n)
	case shape.Map, shape.Object:
		return edit.object(text, stored, n)
	default:
		return text, nil
	}
}

func (edit objectEdit) array(text, stored []byte, n *shape.Node) (_ []byte, err error) {
	var elements, earlier []json.RawMessage
	if err := json.Unmarshal(text, &elements); err != nil {
		return nil, err
	}
	if json.Unmarshal(stored, &earlier) != nil || len(earlier) != len(elements) { // the array is new
		earlier = make([]json.RawMessage, len(elements))
	}
	edited := make([]json.RawMessage, len(elements))
	for i := range elements {
		if edited[i], err = edit.text(elements[i], earlier[i], n.Element()); err != nil {
			return nil, err
		}
	}
	if slices.EqualFunc(elements, edited, sameText) {
		return text, nil
	}
	return joinParts(edited)
}

func (edit objectEdit) object(text, stored []byte, n *shape.Node) (_ []byte, err error) {
	var object, earlier members
	if err := json.Unmarshal(text, &object); err != nil || object == nil {
		return text, err
	}
	_ = json.Unmarshal(stored, &earlier) // a new object has no earlier text
	edited := maps.Clone(object)
	for name, member := range object { // order: the result is a map
		if n.Kind == shape.Map {
			edited[name], err = edit.text(member, earlier[name], n.Element())
		} else if i := fieldFor(n, name); i >= 0 {
			edited[name], err = edit.text(member, earlier.named(name), n.Field(i))
		}
		if err != nil {
			return nil, fmt.Errorf("field %s: %w", name, err)
		}
	}
	if n.Kind == shape.Object {
		edit(n, edited, earlier)
	}
	if maps.EqualFunc(object, edited, sameText) {
		return text, nil
	}
	return joinParts(edited)
}

func sameText(a, b json.RawMessage) bool { return bytes.Equal(a, b) }

// joinParts returns the text of an array or an object whose parts are texts.
func joinParts(parts any) ([]byte, error) {
	var b bytes.Buffer
	e := json.NewEncoder(&b)
	e.SetEscapeHTML(false) // an opaque value keeps its text
	err := e.Encode(parts)
	return bytes.TrimSpace(b.Bytes()), err
}
