// Package phrase builds messages that read correctly in SQL, YAML and Go. It also formats their numbers and lists.
//
// The runtime and the connectors serve pipelines in all three languages, which name the same things differently. A
// message therefore carries its [Subject] and each [Setting] as a value:
//
//	phrase.Errorf("%s, key %s: %w", phrase.State(name), key, err)
//	phrase.Of("%s if it is a log", phrase.Set(phrase.Option("rotate", "true").InGo("file.Source.Rotate(true)")))
//
// Code that knows the pipeline turns the values into text with a [Speller]. It must do so before it shows a message,
// keeps it as a string, or sends it to another process. Without a Speller, a message is spelled for YAML.
package phrase

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
)

// Language is a language in which pipelines are written.
type Language uint8

// The languages.
const (
	YAML Language = iota
	SQL
	Go
)

// Phrase is a message, or a part of one, whose text depends on the pipeline.
type Phrase interface {
	// Spell returns the text for the pipeline that s describes.
	Spell(s Speller) string
	// String returns the text for YAML.
	String() string
}

// Speller describes the pipeline that messages are spelled for. The zero value spells them for YAML.
type Speller struct {
	Language Language
	// Labels is nil if the user knows states and operators by their own names.
	Labels Labels
	Caller Caller
}

// Caller says how the user has reached the engine, which decides how a message names commands and flags (see package
// cmdline). The zero value is a command whose arguments are not known.
type Caller struct {
	// IsProgram says that a program has called the Go API, and has no command line.
	IsProgram bool
	// Pipeline is the file or the name by which a command has selected the pipeline. Data is its value of --data.
	Pipeline, Data string
	// Executable is the name of the program that has the commands. Empty means tridentd.
	Executable string
}

// ForStorage returns the speller for a text that is stored or digested, which must not depend on the caller.
func (s Speller) ForStorage() Speller {
	s.Caller = Caller{}
	return s
}

// Labels describes the states and operators that a compiler has named.
type Labels interface {
	// Label returns a description such as "the GROUP BY in view revenue". It returns an unknown name unchanged.
	Label(name string) string
}

// Sprintf is like fmt.Sprintf, and spells the arguments that are phrases or errors.
func (s Speller) Sprintf(format string, args ...any) string {
	return Of(format, args...).Spell(s)
}

// Args returns a copy of the arguments of a format or a log line, in which the phrases and errors are spelled.
func (s Speller) Args(args []any) []any {
	args = slices.Clone(args)
	for i, arg := range args {
		switch arg := arg.(type) {
		case error:
			args[i] = s.Error(arg)
		case Phrase:
			args[i] = arg.Spell(s)
		}
	}
	return args
}

type contextKey struct{}

// NewContext passes a speller through a public interface whose results are text, such as doctor.Checker.
func NewContext(ctx context.Context, s Speller) context.Context {
	return context.WithValue(ctx, contextKey{}, s)
}

// FromContext returns the speller that NewContext has added, or else the zero Speller.
func FromContext(ctx context.Context) Speller {
	s, _ := ctx.Value(contextKey{}).(Speller)
	return s
}

// Of is like fmt.Sprintf, but keeps the arguments that are phrases or errors until the result is spelled.
func Of(format string, args ...any) Phrase {
	return &formatted{text: fmt.Sprintf(format, args...), format: format, args: detach(args)}
}

type formatted struct {
	text   string // for YAML
	format string
	args   []any
}

func (f *formatted) Spell(s Speller) string { return fmt.Sprintf(f.format, s.Args(f.args)...) }
func (f *formatted) String() string         { return f.text }

// MarshalText serves a JSON logger that gets the phrase without a Speller.
func (f *formatted) MarshalText() ([]byte, error) { return []byte(f.text), nil }

// detach copies arguments, because keys and texts often refer to buffers that the next row overwrites.
func detach(args []any) []any {
	args = slices.Clone(args)
	for i, arg := range args {
		switch arg := arg.(type) {
		case []byte:
			args[i] = bytes.Clone(arg)
		case string:
			args[i] = strings.Clone(arg)
		}
	}
	return args
}

// Plain is a phrase that is the same in all languages.
type Plain string

// Spell implements Phrase.
func (p Plain) Spell(Speller) string { return string(p) }

func (p Plain) String() string { return string(p) }

// Func is a phrase that a function spells.
type Func func(Speller) string

// Spell implements Phrase.
func (f Func) Spell(s Speller) string { return f(s) }

func (f Func) String() string { return f(Speller{}) }

// MarshalText serves a JSON logger that gets the phrase without a Speller.
func (f Func) MarshalText() ([]byte, error) { return []byte(f.String()), nil }

// ByLanguage is a phrase that each language words in its own way. A language that is left empty uses YAML's text.
type ByLanguage struct{ YAML, SQL, Go string }

// Spell implements Phrase.
func (b ByLanguage) Spell(s Speller) string {
	texts := [...]string{YAML: b.YAML, SQL: b.SQL, Go: b.Go}
	return cmp.Or(texts[s.Language], b.YAML)
}

func (b ByLanguage) String() string { return b.YAML }

// Step is the word for the user's code that processes a row.
var Step = ByLanguage{YAML: "step", SQL: "query", Go: "function"}
