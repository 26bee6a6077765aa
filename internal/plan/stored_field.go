package plan

import (
	"fmt"
	"strings"
)

// StoredField identifies a field of a Go type that a state stores.
type StoredField struct {
	State string
	Path  string // as in shape.Edit
}

// String returns the form that users write.
func (f StoredField) String() string { return f.State + ":" + f.Path }

// ParseStoredFields is the inverse of StoredField.String for each of the texts.
func ParseStoredFields(texts []string) (all []StoredField, _ error) {
	for _, text := range texts {
		state, path, _ := strings.Cut(text, ":")
		if state == "" || path == "" {
			return nil, fmt.Errorf("%q: expected STATE:FIELD, such as accounts:points", text)
		}
		all = append(all, StoredField{State: state, Path: path})
	}
	return all, nil
}
