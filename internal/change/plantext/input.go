package plantext

import "strings"

// Input is the description of a source that reads a list of topics or files, as emitter.Listing requires it:
//
//	{BEFORE}ITEM, ITEM...{AFTER}
type Input struct {
	Before string
	Items  []string
	After  string
}

// String encodes the description.
func (in Input) String() string { return in.Before + strings.Join(in.Items, ", ") + in.After }

// ParseInput decodes the description of a source with the given items. It returns each possible reading, because an
// item can also occur in the words around the list.
func ParseInput(description string, items []string) (readings []Input) {
	list := Input{Items: items}.String()
	for at := range len(description) {
		if after, found := strings.CutPrefix(description[at:], list); found {
			readings = append(readings, Input{Before: description[:at], Items: items, After: after})
		}
	}
	return readings
}
