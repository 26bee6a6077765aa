package pgtext

import (
	"cmp"
	"fmt"
	"iter"
	"slices"
	"strconv"
	"strings"
	"unicode/utf16"
	"unicode/utf8"

	"github.com/tridentd/tridentd/internal/base/pgerror"
	"github.com/tridentd/tridentd/internal/base/value"
)

// JSON is a jsonb value as PostgreSQL writes it. Members are sorted by the length and then the bytes of their names,
// numbers have no exponent, and one space follows each comma and colon. A part of such a text is again such a text, so
// reading a member copies nothing.
type JSON string

// JSONNull is the JSON value null, which is not SQL's null.
const JSONNull JSON = "null"

// Kind returns "object", "array", "string", "number", "boolean" or "null".
func (j JSON) Kind() string {
	switch j[0] {
	case '{':
		return "object"
	case '[':
		return "array"
	case '"':
		return "string"
	case 't', 'f':
		return "boolean"
	case 'n':
		return "null"
	}
	return "number"
}

// Text returns the content of a string, and the JSON of any other value.
func (j JSON) Text() string {
	switch {
	case j[0] != '"':
		return string(j)
	case strings.IndexByte(string(j), '\\') < 0:
		return string(j[1 : len(j)-1])
	}
	p := jsonParser{cursor: cursor{rest: string(j)}}
	s, _ := p.text()
	return s
}

// parts yields the elements of an array, or the names and values of an object in turn.
func (j JSON) parts(yield func(JSON) bool) {
	start, depth := 1, 0
	for i := 1; i < len(j); i++ {
		switch c := j[i]; {
		case c == '"':
			for i++; j[i] != '"'; i++ {
				if j[i] == '\\' {
					i++
				}
			}
		case c == '[' || c == '{':
			depth++
		case depth > 0 && (c == ']' || c == '}'):
			depth--
		case depth == 0 && i > start && (c == ',' || c == ':' || i == len(j)-1):
			if !yield(j[start:i]) {
				return
			}
			start = i + 2
		}
	}
}

// Elements returns the elements of an array. Other values have none.
func (j JSON) Elements() []JSON {
	if j[0] != '[' {
		return nil
	}
	return slices.Collect(j.parts)
}

// Members yields the members of an object. Other values have none.
func (j JSON) Members() iter.Seq2[string, JSON] {
	return func(yield func(string, JSON) bool) {
		if j[0] != '{' {
			return
		}
		var name JSON
		for part := range j.parts {
			if name == "" {
				name = part
				continue
			}
			if !yield(name.Text(), part) {
				return
			}
			name = ""
		}
	}
}

// Member returns a member of an object.
func (j JSON) Member(name string) (JSON, bool) {
	for have, v := range j.Members() {
		if have == name {
			return v, true
		}
	}
	return "", false
}

// Member is a name with its value.
type Member struct {
	Name  string
	Value JSON
}

// JSONObject returns an object. Of members with the same name it keeps the last. It reorders its argument.
func JSONObject(members []Member) JSON {
	slices.SortStableFunc(members, func(a, b Member) int { return cmp.Or(len(a.Name)-len(b.Name), strings.Compare(a.Name, b.Name)) })
	out := []byte{'{'}
	for i, m := range members {
		if i+1 < len(members) && members[i+1].Name == m.Name {
			continue
		}
		if len(out) > 1 {
			out = append(out, ", "...)
		}
		out = append(append(appendJSONString(out, m.Name), ": "...), m.Value...)
	}
	return JSON(append(out, '}'))
}

// JSONArray returns an array.
func JSONArray(elements []JSON) JSON {
	out := []byte{'['}
	for i, e := range elements {
		if i > 0 {
			out = append(out, ", "...)
		}
		out = append(out, e...)
	}
	return JSON(append(out, ']'))
}

// JSONString returns a string.
func JSONString(s string) JSON { return JSON(appendJSONString(make([]byte, 0, len(s)+2), s)) }

const escaped, escapes = "\"\\\b\f\n\r\t/", `"\bfnrt/`

func appendJSONString(dst []byte, s string) []byte {
	dst = append(dst, '"')
	for _, c := range []byte(s) {
		if c >= ' ' && c != '"' && c != '\\' {
			dst = append(dst, c)
		} else if i := strings.IndexByte(escaped, c); i >= 0 {
			dst = append(dst, '\\', escapes[i])
		} else {
			dst = fmt.Appendf(dst, `\u%04x`, c)
		}
	}
	return append(dst, '"')
}

// maxJSON bounds what ParseJSON builds. A number with an exponent can grow two hundred times.
const maxJSON = 32 << 20

var errJSONSize = pgerror.New(pgerror.ProgramLimitExceeded,
	"the JSON is nested more than 512 levels deep, or is larger than 32 MiB")

// ParseJSON reads any JSON text.
func ParseJSON(s string) (JSON, error) {
	p := jsonParser{cursor: cursor{rest: s}}
	j, ok := p.value(0)
	switch {
	case p.err != nil:
		return "", p.err
	case !ok || p.next() != 0 || p.rest != "":
		return "", invalid(s, "JSON text")
	}
	return j, nil
}

type jsonParser struct {
	cursor
	numbers int // the bytes of all numbers so far
	err     error
}

// next skips white space and returns the next byte, or 0.
func (p *jsonParser) next() byte {
	p.rest = strings.TrimLeft(p.rest, " \t\n\r")
	if p.rest == "" {
		return 0
	}
	return p.rest[0]
}

func (p *jsonParser) take(c byte) bool { return p.next() == c && p.skip(p.rest[:1]) }

func (p *jsonParser) value(depth int) (JSON, bool) {
	if depth > value.MaxNesting || p.numbers > maxJSON {
		p.err = errJSONSize
		return "", false
	}
	switch {
	case p.take('{'):
		return p.object(depth)
	case p.take('['):
		return p.array(depth)
	case p.next() == '"':
		s, ok := p.text()
		return JSONString(s), ok
	}
	for _, word := range [...]JSON{"true", "false", JSONNull} {
		if p.skip(string(word)) {
			return word, true
		}
	}
	return p.numeric()
}

func (p *jsonParser) array(depth int) (JSON, bool) {
	var elements []JSON
	for !p.take(']') {
		if len(elements) > 0 && !p.take(',') {
			return "", false
		}
		e, ok := p.value(depth + 1)
		if !ok {
			return "", false
		}
		elements = append(elements, e)
	}
	return JSONArray(elements), true
}

func (p *jsonParser) object(depth int) (JSON, bool) {
	var members []Member
	for !p.take('}') {
		if len(members) > 0 && !p.take(',') {
			return "", false
		}
		name, ok := p.text()
		if !ok || !p.take(':') {
			return "", false
		}
		v, ok := p.value(depth + 1)
		if !ok {
			return "", false
		}
		members = append(members, Member{name, v})
	}
	return JSONObject(members), true
}

func (p *jsonParser) numeric() (JSON, bool) {
	rest := strings.TrimLeft(p.rest, "+-.0123456789eE")
	text := p.rest[:len(p.rest)-len(rest)]
	whole, after := leadingDigits(strings.TrimPrefix(text, "-"))
	if whole == "" || len(whole) > 1 && whole[0] == '0' || strings.HasPrefix(after, ".") && (len(after) == 1 || !isDigit(after[1])) {
		return "", false
	}
	var n Numeric
	n, p.err = ParseNumeric(text)
	j := JSON(n.String())
	p.rest, p.numbers = rest, p.numbers+len(j)
	return j, p.err == nil
}

// text reads a string.
func (p *jsonParser) text() (string, bool) {
	if !p.take('"') {
		return "", false
	}
	var out []byte
	for p.rest != "" && p.rest[0] >= ' ' {
		switch {
		case p.skip(`"`):
			return string(out), true
		case strings.HasPrefix(p.rest, `\u`):
			r := p.codeUnit()
			if utf16.IsSurrogate(r) {
				r = utf16.DecodeRune(r, p.codeUnit())
				if r == utf8.RuneError {
					return "", false
				}
			}
			if r < 0 {
				return "", false
			}
			out = utf8.AppendRune(out, r)
		case p.skip(`\`):
			if p.rest == "" || strings.IndexByte(escapes, p.rest[0]) < 0 {
				return "", false
			}
			out = append(out, escaped[strings.IndexByte(escapes, p.rest[0])])
			p.rest = p.rest[1:]
		default:
			out = append(out, p.rest[0])
			p.rest = p.rest[1:]
		}
	}
	return "", false
}

// codeUnit reads \uXXXX, or returns -1.
func (p *jsonParser) codeUnit() rune {
	if !p.skip(`\u`) || len(p.rest) < 4 {
		return -1
	}
	n, err := strconv.ParseUint(p.rest[:4], 16, 16)
	p.rest = p.rest[4:]
	if err != nil {
		return -1
	}
	return rune(n)
}
