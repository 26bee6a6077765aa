// Package sql is the front end for pipeline files in SQL.
//
// Package sqlfile reads the statements and binds their queries. This package gives them their meaning:
//
//	SET                           a setting of the declaration (settings.go)
//	CREATE TABLE ... WITH         a source, and with a PRIMARY KEY a table of its latest rows (source.go)
//	CREATE TABLE ... AS, INSERT   a sink (sink.go) and its query
//	CREATE MATERIALIZED VIEW      a query whose results are stored
//
// Package decl checks and reads the settings and options. The queries are the pipeline.Computation: they are planned
// (script.go), and lowered into the relational plan between the tables and the sinks (bind.go).
//
// To add a statement, add a case to the method statement in sqlfile/file.go that records it in sqlfile.File. If it
// declares something, turn that into settings in script.settings.
package sql
