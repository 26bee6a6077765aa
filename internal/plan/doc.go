// Package plan defines the compiled form of a pipeline. Package engine builds a Plan from Go, package internal/op/vecop
// builds one from YAML or SQL, and package internal/runtime/compute runs it, one batch at a time.
//
// # How a plan runs
//
// A batch passes through stages, with an Exchange between each two:
//
//	source stage                          later stage
//	one Task for each   -->  Exchange -->  one StageTask  -->  Exchange --> ...
//	source partition  deltas    |    rows  for each shard  deltas
//	                          State
//
// A task runs all steps up to the next exchange: decoding, filters, maps and the partial aggregation. Its output for an
// exchange is Deltas. A delta is a key and some bytes that describe a change to that key, such as a partial sum or a
// row to join. The sending task and the exchange agree on the encoding. Each key belongs to a shard, and the shards of
// an exchange run in parallel. Any task can also write records for a Sink, and reject rows.
//
// The deltas of a key are always applied in task order: first the source partitions, then the shards of each later
// stage. No result therefore depends on the number of cores or workers.
//
// # Where to look
//
//	plan.go, settings.go      the Plan: what is computed, and how it is run
//	source.go, sink.go        where records come from and go to
//	task.go, deltas.go        what a task gets and produces
//	exchange.go, state.go     the four kinds of exchange, and the states that they write
//	operator.go, change.go    the interface of stateful operators, and retractions
//	rejected.go, policy.go    bad and late rows
//	definition.go             the stored description by which a changed pipeline is detected
//	outline*.go               the tables and views of SQL, and the operators that serve them
//	compile.go, copies.go     compiling a plan again for an existing store
//	services.go, cluster.go   ZooKeeper, journals and clusters
//
// # Adding an operator
//
// A step without state is part of a task, and needs nothing here. For a stateful operator, add a package under
// internal/op with an Operator and an Install function, which sets the Kind of an exchange to a Process. Package
// internal/op/dedup is a small example. Package vecop and package engine each call Install. They also encode the deltas
// that their tasks send to the operator, and set Exchange.Next to a StageTask that decodes what it emits.
// internal/op/README.md lists the steps in the compiler and in the languages.
//
// # Adding a source or a sink
//
// Nothing here changes. Implement emitter.Emitter or sink.Sink, and register the connector as docs/guide/connectors.md
// describes. The front ends fill in a Source or a Sink from it.
//
// # What must not change
//
// Plan.Text is hashed into the ledger, and a Definition is stored as JSON. Users can read the members of a Plan that the
// comment of engine.Plan lists.
package plan
