// Package pipeline checks a pipeline file and compiles it to a plan, in any language.
//
// A Language reads a file as a declaration (package decl) and a Computation (language.go). The computation builds the
// relational plan with a Binder, which adds the declared sources, tables and sinks (bind_*.go). Pipeline.Compile turns
// that into a physical plan, with its connectors (wire_*.go), its text (describe.go) and its definition.
//
// Package spec is the public API of this package and of the two languages.
package pipeline
