// Package yaml reads pipelines from YAML files.
//
// A file that Load accepts can run: every name, type, expression and setting in it has been checked, and none is
// ignored. For any other file, Load reports all mistakes, each with its line and column. Two files that differ only in
// comments, in the order of their sections or in batch limits have the same plan, with the same text and results.
//
// The grammar is a table (grammar.go) from which the parser, the reference page and the JSON Schema are derived. Parse
// turns the text into nodes that fit the grammar (parse.go), then into declarations with resolved names (model.go,
// stream.go, resolve.go), then into a relational plan (check*.go; see internal/compile/rel). Pipeline.Plan compiles that
// plan to column operators (internal/op/vecop). Each kind of step has its syntax, its plan text and its check in one
// file (step_*.go), and one entry in the list in step.go.
package yaml
