package pgtext

import "strings"

// FlattenArray returns the elements that are not null of an array of any dimensions, as PostgreSQL has written it.
func FlattenArray(s string) (elements []string) {
	_, s, ok := strings.Cut(s, "{") // after the bounds
	for ok {
		var element *string
		element, s, ok = arrayElement(strings.TrimLeft(s, "{},"))
		if ok && element != nil {
			elements = append(elements, *element)
		}
	}
	return elements
}
