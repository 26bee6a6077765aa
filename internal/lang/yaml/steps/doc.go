// Package steps binds the streams and queries of a YAML file: it is YAML's pipeline.Computation.
//
// Read turns the checked settings into a model with resolved names (model.go, stream.go, resolve.go). The type checker
// then follows each path from a source or an operator, and adds its steps to the relational plan (check*.go).
//
// Each kind of step has its grammar, its plan text and its check in one file (step_*.go), and one entry in the list in
// step.go.
package steps
