package gotype

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"

	"github.com/tridentd/tridentd/internal/base/shape"
	"github.com/tridentd/tridentd/internal/base/value"
)

// checkMarshalers returns an error unless each part of a JSON column that has gained a marshaler keeps its value.
func (t *Type) checkMarshalers(column value.Value, was, is *shape.Node) error {
	form := t.forms[is.Elem] // nil for any other kind of column, and for a dropped one
	if form == nil || column.IsNull() {
		return nil
	}
	return jsonPart{was.Element(), is.Element(), form}.check(value.AppendJSON(nil, column))
}

// jsonPart is a part of a JSON column before and after an edit.
type jsonPart struct {
	was, is *shape.Node
	form    *value.JSONForm // of is
}

func (p jsonPart) check(text []byte) error {
	switch {
	case text == nil || p.form == nil || !p.form.Traits().Has(value.CallsMarshaler):
		return nil
	case shape.GainsMarshaler(p.was.Shape, p.is.Shape), shape.GainsOneWay(p.was.Shape, p.is.Shape):
		if p.form.KeepsValue(text) {
			return nil
		}
		return fmt.Errorf("%s is now stored by its method %s, which may change the stored value",
			p.form.Type, p.form.Marshaler)
	case string(text) == "null" || p.was.Kind == shape.Opaque && p.is.Kind != shape.Nullable:
		return nil
	}
	switch p.is.Kind {
	case shape.Quoted:
		return jsonPart{p.was.Element(), p.is.Element(), p.form}.check(text)
	case shape.Nullable, shape.Slice, shape.Array:
		return p.checkElements(text)
	case shape.Map:
		return p.checkEntries(text)
	case shape.Object:
		return p.checkMembers(text)
	default:
		return nil
	}
}

func (p jsonPart) element() jsonPart {
	if p.is.Kind == shape.Nullable && p.was.Kind != shape.Nullable {
		return jsonPart{p.was, p.is.Element(), p.form.Elem}
	}
	return jsonPart{p.was.Element(), p.is.Element(), p.form.Elem}
}

func (p jsonPart) checkElements(text []byte) error {
	if p.is.Kind == shape.Nullable {
		return p.element().check(text)
	}
	var elements []json.RawMessage
	err := json.Unmarshal(text, &elements)
	for i := 0; i < len(elements) && err == nil; i++ {
		err = p.element().check(elements[i])
	}
	return err
}

func (p jsonPart) checkEntries(text []byte) error {
	var entries map[string]json.RawMessage
	if err := json.Unmarshal(text, &entries); err != nil {
		return err
	}
	key := jsonPart{p.was.Enter(p.was.Key), p.is.Enter(p.is.Key), p.form.Key}
	for _, name := range slices.Sorted(maps.Keys(entries)) {
		if err := key.check(value.AppendJSON(nil, value.StringOf(name))); err != nil {
			return err
		}
		if err := p.element().check(entries[name]); err != nil {
			return err
		}
	}
	return nil
}

func (p jsonPart) checkMembers(text []byte) error {
	if len(p.form.Members) != len(p.is.Fields) { // a type that contains itself is opaque at this depth
		return nil
	}
	texts, err := p.form.MemberTexts(text)
	if err != nil {
		return err
	}
	for i, origin := range shape.Origins(p.was.Shape, p.is.Shape) {
		if origin < 0 {
			continue
		}
		member := jsonPart{p.was.Field(origin), p.is.Field(i), p.form.Members[i].Form}
		if err := member.check(texts[i]); err != nil {
			return fmt.Errorf("field %s: %w", p.is.Fields[i].Name, err)
		}
	}
	return nil
}
