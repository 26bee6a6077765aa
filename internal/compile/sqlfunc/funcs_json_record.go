package sqlfunc

import (
	"fmt"

	"github.com/tridentd/tridentd/internal/base/pgerror"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/format/pgtext"
)

// MemberText returns the text from which json_to_record reads a column of a type, or the texts of its elements if it is
// an array. object is a json, which fails unless it is an object.
func MemberText(object Value, name string, t Type) Value {
	text := Type{Kind: Text.Kind, Array: t.Array}
	return Value{X: memberText.typed(t.Plain().Encode(), text, object.X, literal(name).X), Type: text}
}

var memberText = helper("member_text(json,text) any?!", generically(func(t Type) kernel {
	return fn2(func(object rawJSON, name string) (value.Value, error) {
		if err := expectRaw(object, "object"); err != nil {
			return value.Value{}, err
		}
		member, err := rawMember(object, name)
		if err != nil {
			return value.Value{}, err
		}
		v, err := columnText(member, t)
		if err != nil {
			return v, fmt.Errorf("member %s: %w", name, err)
		}
		return v, nil
	})
}))

func columnText(j rawJSON, t Type) (value.Value, error) {
	switch kind := j.Kind(); {
	case kind == "null":
		return value.NullValue(), nil
	case t.IsDocument():
		return value.StringOf(string(j)), nil
	case t.Array && kind == "array":
		return elementTexts(j, t.Elem())
	case t.Array && kind != "string":
		return value.Value{}, pgerror.New(pgerror.InvalidTextRepresentation, "the value is not an array")
	}
	text, err := j.Text()
	if err != nil || !t.Array {
		return value.StringOf(text), err
	}
	return parseText(text, Text.ArrayOf())
}

func elementTexts(array rawJSON, t Type) (value.Value, error) {
	var all list
	for _, element := range array.Parts() {
		if element.Kind() == "array" {
			return value.Value{}, pgtext.ErrDimensions
		}
		v, err := columnText(element, t)
		if err != nil {
			return v, err
		}
		all = append(all, v)
	}
	return value.ListOf(all), nil
}
