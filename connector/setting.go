package connector

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
)

// Kind is the type of a setting. In every scalar kind, ${NAME} stands for an environment variable.
type Kind uint8

// The kinds of settings. Each comment names the field of Value that holds the result.
const (
	String   Kind = iota // any text; Text
	Int                  // an integer of at least Min; Int
	Bool                 // true or false; Bool
	Duration             // "500ms", "24h" or "7d"; Duration
	Size                 // a number of bytes of at least Min, such as "64MiB"; Int
	Enum                 // one of Enum; Text
	Field                // the name of a field of a row; Text
	Expr                 // an expression; Text. A sink's Expr setting named "key" computes the key of each record.
	List                 // one or more of Item, where a single scalar is a list of one; Items
	Map                  // one or more names of the user's choice, each with an Item; Items
	Object               // Settings; Items
)

// Setting declares one key of a connector's settings.
type Setting struct {
	// Name is the YAML key: lower-case letters, digits and underscores. An Item has none.
	Name string
	Kind Kind
	// Required makes a pipeline file without the setting an error.
	Required bool
	// Min is the least valid Int or Size. Min 1 rejects a Duration of zero.
	Min int64
	// Enum lists the values of an Enum.
	Enum []string
	// Item declares the elements of a List or the values of a Map.
	Item *Setting
	// AnyKey lets a Map have any non-empty keys. By default they are names: letters, digits, - and _.
	AnyKey bool
	// Settings declares the keys of an Object.
	Settings []Setting

	// Doc describes the setting in the reference and the JSON Schema, in whole sentences.
	Doc string
	// Default describes the default in the reference. The constructor applies it.
	Default string
	// Example is the key with a value, as YAML. The reference shows it, and so does the error for a missing setting.
	Example string
}

var validName = regexp.MustCompile(`^[a-z][a-z0-9_]*$`)

func (s Setting) validate() error {
	if !validName.MatchString(s.Name) {
		return fmt.Errorf("%q is not a valid name", s.Name)
	}
	if err := s.validateKind(); err != nil {
		return fmt.Errorf("%s: %w", s.Name, err)
	}
	return nil
}

func (s Setting) validateKind() error {
	switch {
	case s.Kind > Object:
		return fmt.Errorf("unknown kind %d", s.Kind)
	case (s.Kind == Enum) != (len(s.Enum) > 0):
		return errors.New("the field Enum must be set for the kind Enum, and for no other")
	case (s.Kind == List || s.Kind == Map) != (s.Item != nil):
		return errors.New("the field Item must be set for the kinds List and Map, and for no other")
	case s.Kind != Object && len(s.Settings) > 0:
		return errors.New("the field Settings is only for the kind Object")
	case s.Item != nil:
		return s.Item.validateKind()
	}
	for i, c := range s.Settings {
		if slices.ContainsFunc(s.Settings[:i], func(other Setting) bool { return other.Name == c.Name }) {
			return fmt.Errorf("%s is declared twice", c.Name)
		}
		if err := c.validate(); err != nil {
			return err
		}
	}
	return nil
}
