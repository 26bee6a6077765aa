package pgtext

import (
	"strings"

	"github.com/tridentd/tridentd/internal/base/pgerror"
)

var fieldEscapes = strings.NewReplacer(`\`, `\\`, `"`, `""`)

// FormatComposite writes a value of a composite type, given the text of each field. A null field is nil.
func FormatComposite(fields []*string) string {
	texts := make([]string, len(fields))
	for i, f := range fields {
		switch {
		case f == nil:
		case *f == "" || strings.ContainsAny(*f, `"\(),`+Spaces):
			texts[i] = `"` + fieldEscapes.Replace(*f) + `"`
		default:
			texts[i] = *f
		}
	}
	return "(" + strings.Join(texts, ",") + ")"
}

// ParseComposite is the inverse of FormatComposite.
func ParseComposite(s string) (fields []*string, _ error) {
	rest, more := strings.CutPrefix(skipSpaces(s), "(")
	for more {
		var field *string
		field, rest = cutField(rest)
		fields = append(fields, field)
		rest, more = strings.CutPrefix(rest, ",")
	}
	if fields == nil || strings.TrimRight(rest, Spaces) != ")" {
		return nil, pgerror.Errorf(pgerror.InvalidTextRepresentation, "%.60q is not a valid row", s)
	}
	return fields, nil
}

// cutField reads up to the comma or the parenthesis that ends a field. rest is empty if there is none.
func cutField(s string) (field *string, rest string) {
	var text strings.Builder
	quoted := false
	for i := 0; i < len(s); i++ {
		ends := !quoted && (s[i] == ',' || s[i] == ')')
		switch {
		case ends && i == 0:
			return nil, s
		case ends:
			return new(text.String()), s[i:]
		case s[i] == '\\' && i+1 < len(s), quoted && strings.HasPrefix(s[i:], `""`):
			i++
			text.WriteByte(s[i])
		case s[i] == '"':
			quoted = !quoted
		default:
			text.WriteByte(s[i])
		}
	}
	return nil, ""
}
