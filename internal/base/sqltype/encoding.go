package sqltype

import (
	"fmt"
	"net/url"
	"strings"
)

// This file has the form in which plans store a type. It is hashed, so it must not change:
//
//	int4
//	numeric(12,2)[]
//	opaque:bit(3,0)
//	enum:mood:,sad,happy,
//
// It has the whole definition, so a plan needs no catalog. Names and labels are escaped as in the query of a URL.

// Encode returns the stored form of the type, which has no spaces.
func (t Type) Encode() string {
	text := string(t.Kind)
	if t.isNamed() {
		text = t.definition.encoded
	}
	if t != t.Plain() {
		text += fmt.Sprintf("(%d,%d)", t.Precision, t.Scale)
	}
	if t.Array {
		text += "[]"
	}
	return text
}

func encodeDefinition(kind Kind, name string, labels []string) string {
	var text strings.Builder
	text.WriteString(string(kind) + ":" + url.QueryEscape(name))
	if kind == KindEnum {
		text.WriteString(":,")
	}
	for _, label := range labels {
		text.WriteString(url.QueryEscape(label) + ",")
	}
	return text.String()
}

// MustDecode is the inverse of Encode. It panics for an unknown type.
func MustDecode(text string) Type {
	text, array := strings.CutSuffix(text, "[]")
	text, modifiers, modified := strings.Cut(text, "(")
	t := decodePlain(text)
	t.Array = array
	if modified {
		_, _ = fmt.Sscanf(modifiers, "%d,%d)", &t.Precision, &t.Scale) // Encode has written them
	}
	return t
}

func decodePlain(text string) Type {
	kind, rest, _ := strings.Cut(text, ":")
	switch Kind(kind) {
	case KindOpaque:
		return Opaque(unescape(rest))
	case KindEnum:
		name, rest, _ := strings.Cut(rest, ":,")
		labels := strings.Split(rest, ",")
		labels = labels[:len(labels)-1] // a comma follows each
		for i, label := range labels {
			labels[i] = unescape(label)
		}
		return Enum(unescape(name), labels)
	}
	if _, known := kinds[Kind(text)]; !known {
		panic("sqltype: there is no type " + text)
	}
	return Type{Kind: Kind(text)}.Plain()
}

func unescape(s string) string {
	s, _ = url.QueryUnescape(s) // QueryEscape has written it
	return s
}
