// Package decl holds the declaration of a pipeline: its sources, tables, sinks and settings, without the computation
// between them. YAML and SQL fill the same Declaration, so each option is described, checked and read once.
//
// A declaration goes through these steps:
//
//	Grammar     the settings that a language checks its file against
//	Read        turns the checked settings into a Declaration
//	ReadFiles   reads the schemas that it names, and samples its input files
//	Connect     constructs its connectors
//
// Each file has the grammar of one concept next to the code that reads it. To add a setting of the whole pipeline,
// write its field in such a file, list it in Grammar, and read it in readSettings. Package pipeline copies it to the
// plan. An option of a source, table or sink goes into source.go, table.go or sink.go. SQL needs no change: SET and
// WITH take whatever the grammar has.
package decl
