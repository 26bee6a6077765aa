// Package setting checks the settings of a file against a grammar, in any language.
//
// A grammar is a tree of Field. A language describes each value of its file as a Raw, and the Reader turns that into a
// Node: it expands environment variables, parses durations and sizes, and reports what is unknown, missing or of the
// wrong kind. The reference page and the JSON Schema are generated from the same fields.
package setting
