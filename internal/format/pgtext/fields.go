package pgtext

import "strings"

// Attributes splits PostgreSQL's text of a composite value into its attributes. A null attribute is nil.
func Attributes(s string) []*string { return fields(s, ",)") }

// Bounds returns all bounds of a range or a multirange, as PostgreSQL has written it. An infinite bound is nil.
func Bounds(s string) []*string { return fields(s, ",)]") }

// fields returns the fields of all bracketed lists in s. Outside quotes, any byte of ends ends a field.
func fields(s, ends string) (all []*string) {
	for {
		start := strings.IndexAny(s, "([")
		if start < 0 {
			return all
		}
		s = s[start:]
		for more := true; more; more = strings.HasPrefix(s, ",") {
			var field *string
			field, s = nextField(s[1:], ends)
			all = append(all, field)
		}
	}
}

func nextField(s, ends string) (field *string, rest string) {
	var text []byte
	quoted := false
	i := 0
	for ; i < len(s) && (quoted || strings.IndexByte(ends, s[i]) < 0); i++ {
		switch {
		case s[i] == '\\' && i+1 < len(s), quoted && strings.HasPrefix(s[i:], `""`):
			i++
			text = append(text, s[i])
		case s[i] == '"':
			quoted = !quoted
		default:
			text = append(text, s[i])
		}
	}
	if i == 0 {
		return nil, s
	}
	return new(string(text)), s[i:]
}
