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
// A [Stream] is append-only. To compute over rows that change, such as those of a table or of another aggregate, use an
// [Updating] stream.
//
// In a service, [Start] runs the pipeline in the background and a [Reader] reads or follows its states. Package admin
// has migrations, savepoints and the HTTP API. [FromSpec] embeds a pipeline in SQL or YAML, and [ReadView] and
// [FollowView] give the rows of its views as structs.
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
