// Package engine defines and runs pipelines of transactional micro-batches, in the style of Apache Storm's Trident.
//
// A pipeline reads its sources in batches with transaction ids (txids) 1, 2, 3, … and keeps the results of its
// aggregates in states. Every record counts exactly once: a batch's results, offsets and txid reach the store in one
// atomic write, and after a crash the pipeline resumes from the store. The ledger records the offset ranges of each
// batch, so a replay gives the same bytes.
//
//	p := engine.New("words")
//	lines := engine.From(p, "lines", kafka.New("127.0.0.1:9092").Topics("lines"), codec.String())
//	words := engine.GroupBy(engine.FlatMap(lines, strings.Fields), func(w string) string { return w }, "word")
//	engine.Aggregate(words, "counts", agg.Count[string]("n"))
//	err := engine.Run(ctx, p, engine.Options{})
//
// # Index by task
//
// Begin with [New]. A [Stream] is append-only:
//
//   - Read a source: [From]. Write to a sink: [To].
//   - Transform records: [Map], [TryMap], [FlatMap], [Stream.Filter], [Process], [Merge].
//   - Drop duplicates: [Dedup].
//   - Count or sum: [GroupBy] or [GroupByWindow], and then [Aggregate]. [Updates] and [Closed] emit the results.
//   - Add running totals to each record: [Over].
//   - Keep your own value and timers for each key: [UpdateByKey] or [UpdateInTimeOrder], with [OnTimer].
//   - Keep many entries for each key of such an updater: [NewKeyedMap].
//   - Ask another service: [Call].
//   - Keep a table: [Latest] of a stream, [Static] of files, [Replicate] of PostgreSQL, [Capture] of change events.
//   - Look up a row: [Lookup] in a table, [LookupAsOf] in its history, [StateQuery] in an aggregate.
//   - Match records that are close in time: [Join], [LeftJoin]. Find those without a match: [AntiJoin].
//
// To compute over rows that change, such as those of a table or of another aggregate, use an [Updating] stream:
//
//   - Start one: [FromTable], [FromState], [Inserts].
//   - Transform, aggregate and rank: [MapRows], [GroupRows] with [AggregateRows], [TopN].
//   - Join as in SQL: [JoinRows], [LeftJoinRows], [MatchRows].
//   - Write it to a sink: [UpsertTo]. Make a [Stream] of its changes: [Changes], [Upserts].
//
// To run a pipeline:
//
//   - Run it until its context ends: [Run]. Run it in the background of a service: [Start].
//   - Read or follow its results: [NewReader], [ReadRanking], [ReadMap], [ReadRows].
//   - Embed SQL or YAML: [FromSpec]. Read its views as structs: [ReadView], [FollowView].
//   - Continue after bad records: [OnBadRecord], [DeadLetters].
//   - Add backups, failover or machines: [WithSavepoints], [WithLedger], [WithCluster].
//   - Change a deployed pipeline: [WithMigration], [Convert].
//
// Package cli gives a program tridentd's commands, and package admin offers them as functions.
//
// # Rules for functions
//
// A function passed to a pipeline must depend only on its arguments: not on the clock, a random source or the iteration
// order of a map. [Batch] provides a time and random numbers that are recorded, and so are the same when the batch is
// rerun. Functions are called concurrently for different partitions, and must not keep state between calls. A function
// must not keep or modify a value that it received after it returns, unless it created that value.
//
// A time.Time that passes between tasks (through a repartitioning, a join or a lookup in a state) or into a state keeps
// its instant but becomes UTC. Call In before you take its local day or hour.
//
// If a function panics or returns an error, its input is a bad record. Depending on [OnBadRecord], the pipeline stops
// with the record's location and the cause, or rejects the record and continues. An error marked with [Transient]
// retries the whole batch instead.
//
// Mistakes in a pipeline's definition, such as a duplicate name or a type that cannot be stored, are collected.
// [Pipeline.Validate], [Start] and [Run] report them together, each with its file and line.
package engine
