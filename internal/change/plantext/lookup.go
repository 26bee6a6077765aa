package plantext

import "strings"

// Lookup is a step that reads a state:
//
//	VERB STATE{ OPTIONS}
type Lookup struct {
	Verb    Verb
	State   string // it has no space
	Options string
}

// Verb begins a Lookup.
type Verb string

// The verbs of lookups.
const (
	GoStateQuery Verb = "state_query in"
	GoLookup     Verb = "lookup in" // its options, if any, begin with "as of the"
	YAMLLookup   Verb = "lookup"    // its options begin with "by"
)

// String encodes the step.
func (l Lookup) String() string {
	text := string(l.Verb) + " " + l.State
	if l.Options != "" {
		text += " " + l.Options
	}
	return text
}

// ParseLookup decodes a step. ok is false if it is not a Lookup.
func ParseLookup(step string) (_ Lookup, ok bool) {
	for _, verb := range []Verb{YAMLLookup, GoLookup, GoStateQuery} {
		rest, hasVerb := strings.CutPrefix(step, string(verb)+" ")
		l := Lookup{Verb: verb}
		l.State, l.Options, _ = strings.Cut(rest, " ")
		if hasVerb && (verb != YAMLLookup || areYAMLOptions(l.Options)) {
			return l, true
		}
	}
	return Lookup{}, false
}

// areYAMLOptions distinguishes a YAMLLookup of a state named "in" from a GoLookup, even of a state named "by".
func areYAMLOptions(options string) bool {
	return strings.HasPrefix(options, "by ") && !strings.HasPrefix(options, "by as of the ")
}
