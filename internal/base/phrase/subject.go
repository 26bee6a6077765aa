package phrase

import (
	"slices"
	"strings"
)

// Subject is the part of a pipeline that a message is about. YAML and Go call it by its kind and name, as in "state
// totals". SQL calls it by the table or view that it serves.
type Subject struct{ kind, name string }

// State returns the subject for a state.
func State(name string) Subject { return Subject{"state", name} }

// Stream returns the subject for a stream, or for the exchange that is named after it.
func Stream(name string) Subject { return Subject{"stream", name} }

// Stage returns the subject for the steps after an exchange.
func Stage(name string) Subject { return Subject{"stage", name} }

// Exchange returns the subject for an exchange.
func Exchange(name string) Subject { return Subject{"exchange", name} }

// Name returns the subject for a state or an exchange that YAML and Go call by its name alone.
func Name(name string) Subject { return Subject{name: name} }

// Spell implements Phrase.
func (x Subject) Spell(s Speller) string {
	if s.Labels != nil {
		if label := s.Labels.Label(x.name); label != x.name {
			return label
		}
	}
	return x.String()
}

func (x Subject) String() string {
	if x.kind == "" {
		return x.name
	}
	return x.kind + " " + x.name
}

// Source names a source, which SQL declares as a table.
func Source(name string) Phrase { return ByLanguage{YAML: "source " + name, SQL: "table " + name} }

// Names lists states or exchanges as Name does, each description once.
type Names []string

// Spell implements Phrase.
func (names Names) Spell(s Speller) string {
	var all []string
	for _, name := range names {
		if text := Name(name).Spell(s); !slices.Contains(all, text) {
			all = append(all, text)
		}
	}
	return strings.Join(all, ", ")
}

func (names Names) String() string { return names.Spell(Speller{}) }
