// Package pgtables tests from end to end how a pipeline replicates PostgreSQL's tables: names, types, copies, fills,
// lost changes, resyncs and standbys. Nearly all tests need the build tag realsql.
package pgtables
