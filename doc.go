// Package tridentd is the overview of this module, and has no API of its own.
//
// tridentd is a transactional micro-batch stream engine. It commits each batch's results and input offsets in one
// atomic write, so every record counts exactly once, and a replay reproduces every result. The command in cmd/tridentd
// runs pipelines in SQL or YAML. To write one in Go, start with [the guide] and the packages below.
//
// # Define and run a pipeline
//
//   - [github.com/tridentd/tridentd/engine] has the pipeline and its operators, with an index by task.
//   - [github.com/tridentd/tridentd/codec] decodes records, such as JSON into structs.
//   - [github.com/tridentd/tridentd/agg] has counts, sums and other aggregates.
//   - [github.com/tridentd/tridentd/window] has tumbling, sliding, session and count windows.
//   - [github.com/tridentd/tridentd/cli] gives your program commands such as run, query and replay.
//
// # Read and write other systems
//
//   - [github.com/tridentd/tridentd/connect/kafka] reads and writes topics.
//   - [github.com/tridentd/tridentd/connect/postgres] follows the tables of a database.
//   - [github.com/tridentd/tridentd/emitter/file] reads files.
//   - [github.com/tridentd/tridentd/sink/sqlsink] writes to PostgreSQL and SQLite.
//   - [github.com/tridentd/tridentd/emitter/polled] makes a source of your own log.
//   - [github.com/tridentd/tridentd/sink/storesink] writes exactly once to your own store.
//
// # Test and embed
//
//   - [github.com/tridentd/tridentd/engine/enginetest] runs a pipeline on records that you supply, without servers.
//   - [github.com/tridentd/tridentd/spec] loads a pipeline in SQL or YAML into your program.
//   - [github.com/tridentd/tridentd/admin] has migrations, savepoints and the HTTP API for an embedded pipeline.
//
// [The list of packages] has the other connectors, and says which packages are only for tridentd's own use.
//
// [the guide]: https://github.com/tridentd/tridentd/blob/main/docs/guide/go.md
// [The list of packages]: https://github.com/tridentd/tridentd/blob/main/docs/reference/compatibility.md#packages
package tridentd
