// Package keytext says how a request spells the keys that it gives as text.
package keytext

import "context"

// Spelling is a way to read the text of a key. Its value is that of the HTTP API's parameter.
type Spelling string

const (
	// Literal takes a text for itself, so that an application can look up whatever its users enter.
	Literal Spelling = ""
	// Shown reads keys as the console shows them: null is a null, and a string may be in the quotes of JSON.
	Shown Spelling = "shown"
	// Printed is Literal if that key has a row. Otherwise it undoes what the formats of the commands do to a key.
	Printed Spelling = "printed"
)

type contextKey struct{}

// With returns the context of a query or an explanation whose keys have a spelling.
func With(ctx context.Context, s Spelling) context.Context {
	return context.WithValue(ctx, contextKey{}, s)
}

// Of returns the spelling that was passed to With, or else Literal.
func Of(ctx context.Context) Spelling {
	s, _ := ctx.Value(contextKey{}).(Spelling)
	return s
}
