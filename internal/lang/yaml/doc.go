// Package yaml is the front end for pipeline files in YAML, and reads the files that test a pipeline in either
// language.
//
// It parses a file and checks it against a grammar (parse.go), from which the reference page and the JSON Schema are
// generated too. Package decl reads the sources, tables, sinks and settings, and package steps the streams and queries.
package yaml
