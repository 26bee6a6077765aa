package pgtext

import (
	"strings"

	"github.com/tridentd/tridentd/internal/base/pgerror"
)

// ErrDimensions is the error for an array of arrays.
var ErrDimensions = pgerror.New(pgerror.FeatureNotSupported,
	"an array has one dimension here, and starts at index 1; use jsonb for nested lists")

// ParseArray reads the elements of an array literal such as {a,"b c",NULL}. A null element is nil.
func ParseArray(s string) (elements []*string, err error) {
	t := strings.Trim(s, Spaces)
	if strings.HasPrefix(t, "[") && strings.Contains(t, "]=") {
		return nil, ErrDimensions
	}
	t, ok := strings.CutPrefix(t, "{")
	if ok && strings.TrimLeft(t, Spaces) == "}" {
		return nil, nil
	}
	for ok {
		t = strings.TrimLeft(t, Spaces)
		if strings.HasPrefix(t, "{") {
			return nil, ErrDimensions
		}
		var element *string
		if element, t, ok = arrayElement(t); !ok {
			break
		}
		elements = append(elements, element)
		t = strings.TrimLeft(t, Spaces)
		if t == "}" {
			return elements, nil
		}
		t, ok = strings.CutPrefix(t, ",")
	}
	return nil, invalid(s, "array, which is written as {a,b}")
}

func arrayElement(s string) (element *string, rest string, ok bool) {
	s, quoted := strings.CutPrefix(s, `"`)
	var text []byte
	kept, escaped := 0, false // kept is the length without trailing spaces
	for i := 0; i < len(s); i++ {
		switch c := s[i]; {
		case c == '\\' && i+1 < len(s):
			i++
			text = append(text, s[i])
			kept, escaped = len(text), true
		case quoted && c == '"':
			return new(string(text)), s[i+1:], true
		case !quoted && strings.IndexByte(`,{}"`, c) >= 0:
			if !escaped && strings.EqualFold(string(text[:kept]), "null") {
				return nil, s[i:], true
			}
			return new(string(text[:kept])), s[i:], kept > 0
		default:
			text = append(text, c)
			if strings.IndexByte(Spaces, c) < 0 {
				kept = len(text)
			}
		}
	}
	return nil, "", false
}

// AppendArrayElement writes an element that is not null, in quotes if it needs them.
func AppendArrayElement(dst []byte, s string) []byte {
	if s != "" && !strings.EqualFold(s, "null") && !strings.ContainsAny(s, `,{}"\`+Spaces) {
		return append(dst, s...)
	}
	dst = append(dst, '"')
	for i := range len(s) {
		if s[i] == '"' || s[i] == '\\' {
			dst = append(dst, '\\')
		}
		dst = append(dst, s[i])
	}
	return append(dst, '"')
}
