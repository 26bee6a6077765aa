package plantext

import (
	"slices"
	"strings"
	"unicode"
)

// A program may wrap one of the built-in formats in its own codec.Decoder. The wrapper hides the format's type and its
// other methods, so only the description still says what it decodes. That is free text, apart from the markers that the
// functions of this file and Zone write.

const (
	avroMark     = "avro schema "
	debeziumMark = "debezium "
	registryMark = "ids of a registry"
)

// Avro describes an Avro format.
func Avro(schema string) string { return avroMark + schema }

// Debezium describes a format of change events.
func Debezium(format string) string { return debeziumMark + format }

// WithRegistryIDs adds to the description of a format that each record has the ID of its schema.
func WithRegistryIDs(format string) string { return format + ", " + registryMark }

// Traits says which markers the description of a decoder in Go has.
type Traits struct {
	Avro     bool
	Debezium bool
	Zone     bool
}

// ParseTraits decodes the markers of a description.
func ParseTraits(description string) Traits {
	return Traits{
		Avro:     strings.HasPrefix(description, avroMark),
		Debezium: strings.Contains(description, debeziumMark),
		Zone:     strings.Contains(description, zoneMark),
	}
}

// SameWords reports whether the descriptions of two decoders in Go have the same words, in any order. They do if only
// the order of the fields differs.
func SameWords(a, b string) bool {
	separates := func(r rune) bool { return !unicode.IsLetter(r) && !unicode.IsDigit(r) }
	words := func(text string) []string { return slices.Sorted(strings.FieldsFuncSeq(text, separates)) }
	return slices.Equal(words(a), words(b))
}
