// Package described has the parts of a decoder's description that the engine depends on.
//
// A program may wrap one of the built-in formats in its own codec.Decoder. The wrapper hides the format's type and its
// other methods, so only the description still says what it decodes. The formats therefore write these markers, and
// TraitsOf reads them.
package described

import "strings"

// The markers are part of the plan's text, which is hashed, so they cannot change.
const (
	Avro        = "avro schema "      // begins the description of an Avro format
	Debezium    = "debezium "         // begins the description of a format of change events
	RegistryIDs = "ids of a registry" // says that each record has the ID of its schema
	Zone        = " zone "            // precedes the time zone that a field declares
)

// Traits says which of the markers a description has.
type Traits struct {
	Avro        bool
	Debezium    bool
	RegistryIDs bool
	Zone        bool
}

// TraitsOf returns the traits of a decoder with the given description.
func TraitsOf(description string) Traits {
	return Traits{
		Avro:        strings.HasPrefix(description, Avro),
		Debezium:    strings.Contains(description, Debezium),
		RegistryIDs: strings.Contains(description, RegistryIDs),
		Zone:        strings.Contains(description, Zone),
	}
}
