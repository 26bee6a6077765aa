package pgtext

import (
	"encoding/json"
	"iter"
	"strings"

	"github.com/tridentd/tridentd/internal/base/pgerror"
	"github.com/tridentd/tridentd/internal/base/value"
)

// JSONText is a value of the type json: valid JSON, with the spaces, the order and the repeated names that it came with.
type JSONText string

const jsonSpaces = " \t\n\r"

// ParseJSONText checks that a text is JSON.
func ParseJSONText(s string) (JSONText, error) {
	if !json.Valid([]byte(s)) {
		return "", invalid(s, "JSON text")
	}
	depth := 0
	for i := range structure(s) {
		switch s[i] {
		case '[', '{':
			depth++
		case ']', '}':
			depth--
		}
		if depth > value.MaxNesting {
			return "", errJSONSize
		}
	}
	return JSONText(s), nil
}

// structure yields the offsets of the brackets, braces, commas and colons of valid JSON.
func structure(s string) iter.Seq[int] {
	return func(yield func(int) bool) {
		for i := 0; i < len(s); i++ {
			switch s[i] {
			case '"':
				for i++; s[i] != '"'; i++ {
					if s[i] == '\\' {
						i++
					}
				}
			case '[', ']', '{', '}', ',', ':':
				if !yield(i) {
					return
				}
			}
		}
	}
}

// Trimmed returns the value without the spaces around it.
func (j JSONText) Trimmed() JSONText { return JSONText(strings.Trim(string(j), jsonSpaces)) }

// Kind is as JSON.Kind.
func (j JSONText) Kind() string { return JSON(j.Trimmed()).Kind() }

// Parts returns the elements of an array, or the names and the values of an object in turn. Other values have none.
func (j JSONText) Parts() (all []JSONText) {
	start, depth := 0, 0
	for i := range structure(string(j)) {
		switch c := j[i]; {
		case c == '[' || c == '{':
			depth++
			if depth == 1 {
				start = i + 1
			}
		case depth == 1:
			if part := j[start:i].Trimmed(); part != "" {
				all = append(all, part)
			}
			start = i + 1
		case c == ']' || c == '}':
			depth--
		}
	}
	return all
}

// Text returns the content of a string, and the JSON of any other value. It fails for a string that is not valid text.
func (j JSONText) Text() (string, error) {
	if j.Kind() != "string" {
		return string(j), nil
	}
	j = j.Trimmed()
	if !strings.Contains(string(j), `\`) {
		return JSON(j).Text(), nil
	}
	p := jsonParser{cursor: cursor{rest: string(j)}}
	s, ok := p.text()
	if !ok {
		return "", invalid(string(j), "JSON string: it has half of a surrogate pair")
	}
	return s, CheckNoZero(string(j))
}

var errJSONZero = pgerror.New(pgerror.UntranslatableCharacter,
	`the JSON has the escape \u0000, which cannot be converted to text`)

// CheckNoZero fails if JSON text has the escape for the character zero, which PostgreSQL's text and jsonb cannot hold.
func CheckNoZero(s string) error {
	for {
		_, escape, found := strings.Cut(s, `\`)
		switch {
		case !found || escape == "":
			return nil
		case strings.HasPrefix(escape, "u0000"):
			return errJSONZero
		}
		s = escape[1:]
	}
}
