// Package icebergsink writes a pipeline's output to an Apache Iceberg table, exactly once.
//
// A commit adds one snapshot and stores the sink's progress in a table property, through one request to the catalog.
// The request asserts the head of the main branch, and each run begins with an empty snapshot, which fences earlier runs.
// After any error the sink reads the property to learn the outcome. If the table is rolled back past the sink's rows,
// the pipeline stops with batch.CodeSinkBehind.
//
// A sink without a key appends, and may share its table with other writers. A sink with a key replaces and deletes rows
// through position deletes, or deletion vectors in format version 3. Other programs may compact its table, but if they
// change the number of rows, the pipeline stops. The sink finds rows through an index in a temporary file, for which it
// reads the table's keys once after each start.
//
// After a commit, the sink compacts small files, and those with many deleted rows. In a table that it has created, it also expires
// snapshots as the table's properties say, and deletes the files that are no longer used.
package icebergsink
