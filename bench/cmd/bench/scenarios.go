package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/tridentd/tridentd/bench/workload"
)

// scenario is one question, and the programs that answer it.
type scenario struct {
	name, about string
	run         func(ctx context.Context, b *bench) error
}

var scenarios = []scenario{
	// First: the others leave gigabytes that are written back or removed later, which holds up syncs.
	{"latency", "from produce to committed and synced, at 1,000 records a second", latency},
	{"drain", "count and sum by user over a backlog: the hand-written loop, and tridentd in YAML and in Go", drain},
	{"peers", "the same, compared with Kafka Streams, Storm Trident and Flink, which Maven fetches", peers},
	{"keys", "the same with many uniformly distributed keys", manyKeys},
	{"partitions", "the same from 4, 100 and 1,000 partitions", manyPartitions},
	{"operators", "word count, windows, a join with a static table", operators},
	{"updater", "an updater with a timer for each payment, compared with Flink's KeyedProcessFunction", updater},
	{"costs", "what the group's mirror, ZooKeeper, metrics and kept changes cost", costs},
	{"digests", "the cost of input and change digests, compared with a build without them", digests},
	{"outside", "the plain job with its updates sent to Kafka, and with its state in PostgreSQL", outside},
	{"journal", "the plain job with its journal in Kafka and in PostgreSQL", journal},
	{"failover", "from the group timeout to the first commit of a hot standby with many keys", failover},
	{"replay", "replay and verification of the committed batches", replays},
	{"live", "whether generator, broker and tridentd keep up with a rate on the same cores", live},
	{"restart", "from a start with many keys to its first commit", restart},
	{"cluster-latency", "from produce to committed with 3 workers, at 1,000 records a second", clusterLatency},
	{"cluster-plain", "the CPU time of the busiest of 4 workers, against one process", clusterPlain},
	{"cluster-join", "the same for the Nexmark joins q3 and q20", clusterJoin},
	{"cluster-tpch", "the same for TPC-H Q3 and Q9, from Debezium events", clusterTPCH},
	{"cluster-tpch-latency", "from produce to committed for TPC-H Q5 with 3 workers, against the binary of -older", clusterTPCHLatency},
	{"cluster-copy", "the same for a job from Kafka to Kafka, with delivered_by: slots", clusterCopy},
	{"cluster-idle", "the CPU time of 3 idle workers with 12 slots, against the binary of -older", clusterIdle},
	{"cluster-edit", "adding and removing a small view next to -keys keys, against a rollout without an edit", clusterEdit},
	{"cluster-fill", "adding a view that reads -keys keys, against the binary of -older", clusterFill},
	{"cluster-restore", "distributing a savepoint of -keys keys to 24 slots, against 6", clusterRestore},
	{"cluster-streams", "the CPU time of 3 workers, against 3 instances of Kafka Streams", clusterStreams},
	{"postgres-load", "the CPU time of loading a table of PostgreSQL, against a file of Debezium events", withShop(postgresLoad)},
	{"postgres-memory", "the peak memory for a transaction and a snapshot of five times the limit", withShop(postgresMemory)},
	{"postgres-idle", "the CPU time while the database is idle, or writes only another table", withShop(postgresIdle)},
	{everydayPlain.name, "common jobs from Kafka to Kafka with random ids, against the binary of -older", everydayPlain.run},
	{everydayBacklog.name, "the same for a backlog after live input in batches of 100", everydayBacklog.run},
	{everydayFlink.name, "the same jobs against Flink SQL, which Maven fetches", everydayFlink.run},
	{"everyday-windows", "a day's sliding window against an hour's, in a backlog without a drain", everydayWindows},
	{everydayLive.name, "their CPU and delay under live input, against the binary of -older", everydayLive.run},
	{everydayLiveFlink.name, "the same against Flink SQL", everydayLiveFlink.run},
	{"nexmark", "the Nexmark queries from files, against DuckDB", nexmarkFloor},
	{nexmarkScale.scenario, "their CPU per event with 10 times the events", nexmarkScale.run},
	{nexmarkMemory.scenario, "those with joins, under a memory limit of 256 MiB", nexmarkMemory.run},
	{nexmarkBatches.scenario, "those with state, in batches of 1,000 records", nexmarkBatches.run},
	{"nexmark-flink", "the Nexmark queries from Kafka, against Flink SQL, which Maven fetches", nexmarkFlink},
}

func (b *bench) views() workload.Spec {
	return workload.Spec{Kind: workload.Views, Records: b.records, Partitions: 4}
}

// ours is a run of tridentd.
func (b *bench) ours(name, job string, s workload.Spec, more ...string) *program {
	return &program{name: name, spec: s, command: func(r *request) ([]string, []string) {
		args := []string{
			b.bin("ours"), "-brokers", b.kafka.address, "-topic", r.topic, "-dir", filepath.Join(r.dir, "data"), "-totals", r.totals, "-n", fmt.Sprint(r.n), "-job", job,
		}
		return b.profiled(job+"-"+r.run, append(args, more...)...), nil
	}}
}

// profiled is a command line of ours that leaves a profile, if these are wanted.
func (b *bench) profiled(name string, args ...string) []string {
	if b.profiles == "" {
		return args
	}
	return append(args, "-cpuprofile", filepath.Join(b.profiles, name+".pprof"))
}

func (b *bench) ceiling(s workload.Spec) *program {
	return &program{name: "hand-written loop", spec: s, command: func(r *request) ([]string, []string) {
		return []string{b.bin("ceiling"), "-brokers", b.kafka.address, "-topic", r.topic, "-dir", filepath.Join(r.dir, "data"), "-totals", r.totals}, nil
	}}
}

// simplestJob names a job of bench/ours for each kind of records.
var simplestJob = map[workload.Kind]string{
	workload.Views: "yaml", workload.Lines: "words", workload.Payments: "payments",
}

// compare runs the programs by turns. Before that each topic is read once, so that none meets a broker, or a page cache, colder than the others.
// A program that fails doesn't keep the others from running.
func (b *bench) compare(ctx context.Context, scenario string, programs ...*program) ([]Row, error) {
	b.say("\n%s", scenario)
	warm := map[string]bool{}
	for _, p := range programs {
		if warm[p.spec.Topic()] {
			continue
		}
		warm[p.spec.Topic()] = true
		if _, _, err := b.load(ctx, p.spec); err != nil {
			return nil, err
		}
		kept := b.report.Runs
		job := simplestJob[p.spec.Kind]
		_, err := b.measured(ctx, scenario, b.ours("(warming up)", job, p.spec, "-group", "off"), 0)
		b.report.Runs = kept
		if err != nil {
			return nil, err
		}
	}
	err := b.byTurns(ctx, len(programs), func(i, round int) error {
		_, err := b.measured(ctx, scenario, programs[i], round)
		return err
	})
	if ctx.Err() != nil {
		return nil, ctx.Err()
	}
	return b.finish(scenario, programs), err
}

// byTurns calls run for each of n programs in each round. Who comes first changes from round to round. A program that
// fails is left out of the later rounds.
func (b *bench) byTurns(ctx context.Context, n int, run func(i, round int) error) error {
	failed := make([]error, n)
	for round := 1; round <= b.rounds; round++ {
		for turn := range n {
			i := (turn + round - 1) % n
			if failed[i] != nil {
				continue
			}
			failed[i] = run(i, round)
			if ctx.Err() != nil {
				return ctx.Err()
			}
			if failed[i] != nil {
				b.say("%v", failed[i])
			}
		}
	}
	return errors.Join(failed...)
}

// drain is the first question: how fast, beside what is possible.
func drain(ctx context.Context, b *bench) error {
	s := b.views()
	rows, err := b.compare(ctx, "drain", b.ceiling(s), b.ours("ours, YAML", "yaml", s), b.ours("ours, Go API", "go", s))
	if y, ok := find(rows, "ours, YAML"); ok {
		d := y.Disturbed > 0
		b.atLeast("drain, YAML", y.Rate/1e6, 3, "M records/s", d)
		b.atLeast("drain, share of the hand-written loop", y.Ratio, 0.7, "", d)
		b.atMost("drain, CPU seconds per million records", y.CPUPerMillion, 0.6, "s", d)
		b.atMost("drain, memory", float64(y.PeakMemory>>20), 250, "MB", d)
		b.atMost("drain, allocations", y.Allocs, 0.05, "per record", d)
	}
	if g, ok := find(rows, "ours, Go API"); ok {
		b.atLeast("drain, Go API", g.Rate/1e6, 2.5, "M records/s", g.Disturbed > 0)
	}
	return err
}

// manyKeys asks what a state that doesn't fit into caches costs.
func manyKeys(ctx context.Context, b *bench) error {
	few := workload.Spec{Kind: workload.Views, Records: 2 * b.keys, Partitions: 4}
	many := few
	many.Users, many.Uniform = b.keys, true
	name := fmt.Sprintf("%d keys, uniform", b.keys)
	rows, err := b.compare(ctx, "keys", b.ours(fmt.Sprintf("%d keys, Zipf", workload.DefaultUsers), "yaml", few), b.ours(name, "yaml", many))
	if r, ok := find(rows, name); ok {
		b.atLeast(name+": speed, of that at 100,000", r.Ratio, 1.0/3, "", r.Disturbed > 0)
		b.atMost(name+": memory", float64(r.PeakMemory>>20), 600, "MB", r.Disturbed > 0)
	}
	return err
}

func manyPartitions(ctx context.Context, b *bench) error {
	var ps []*program
	counts := []int32{4, 100, 1000}
	names := make([]string, len(counts))
	for i, n := range counts {
		s := b.views()
		s.Partitions = n
		names[i] = fmt.Sprintf("%d partitions", n)
		ps = append(ps, b.ours(names[i], "yaml", s))
	}
	rows, err := b.compare(ctx, "partitions", ps...)
	for i, limit := range []float64{0, 0.7, 0.4} {
		if r, ok := find(rows, names[i]); ok && i > 0 {
			b.atLeast(names[i]+": speed, of that at 4", r.Ratio, limit, "", r.Disturbed > 0)
		}
	}
	return err
}

func operators(ctx context.Context, b *bench) error {
	s := b.views()
	table := filepath.Join(b.dir, "users.csv")
	f, err := os.Create(table)
	if err != nil {
		return err
	}
	if err := errors.Join(s.WriteUsers(f), f.Close()); err != nil {
		return err
	}
	words := b.ours("word count (words)", "words", workload.Spec{Kind: workload.Lines, Records: max(b.records/workload.WordsPerLine, 1), Partitions: 4})
	words.units = workload.WordsPerLine
	rows, err := b.compare(ctx, "operators", b.ours("the plain job", "yaml", s), b.ours("tumbling window", "window", s), b.ours("static table", "lookup", s, "-table", table), words)
	for _, name := range []string{"tumbling window", "static table"} {
		if r, ok := find(rows, name); ok {
			b.atLeast(name+": speed, of the plain job", r.Ratio, 0.5, "", r.Disturbed > 0)
		}
	}
	if r, ok := find(rows, words.name); ok {
		b.atLeast("word count", r.Rate/1e6, 5, "M words/s", r.Disturbed > 0)
	}
	return err
}

// costs asks what each of the things costs that can be switched on beside the job.
func costs(ctx context.Context, b *bench) error {
	s := b.views()
	zk := b.ours("with ZooKeeper's record", "yaml", s)
	bare := zk.command
	zk.needs = zookeeper
	zk.command = func(r *request) (args, env []string) {
		args, env = bare(r)
		return append(args, "-group", "off", "-zookeeper", b.beside.address+"/bench"), env
	}
	goals := []*program{b.ours("with the group's mirror", "yaml", s), zk, b.ours("with metrics", "yaml", s, "-group", "off", "-metrics")}
	all := append([]*program{b.ours("neither", "yaml", s, "-group", "off")}, goals...)
	all = append(all, b.ours("with changes kept", "yaml", s, "-group", "off", "-more", "ledger: {changes: keep}"))
	rows, err := b.compare(ctx, "costs", all...)
	for _, p := range goals {
		b.costsLittle(rows, p)
	}
	return err
}

// digests asks the same of what can't be switched off.
func digests(ctx context.Context, b *bench) error {
	bin, err := b.buildUndigested(ctx)
	if err != nil {
		return err
	}
	with := b.ours("with digests", "yaml", b.views())
	without := &program{name: "a build without", spec: with.spec, command: func(r *request) (args, env []string) {
		args, env = with.command(r)
		args[0] = bin
		return args, env
	}}
	rows, err := b.compare(ctx, "digests", without, with)
	b.costsLittle(rows, with)
	return err
}

// costsLittle holds a program against the first of its scenario.
func (b *bench) costsLittle(rows []Row, p *program) {
	if r, ok := find(rows, p.name); ok {
		b.atMost(p.name+": more processor time", 100*(r.CPURatio-1), 5, "%", r.Disturbed > 0)
	}
}

// replays asks whether a replay is as fast as the run that it is of.
func replays(ctx context.Context, b *bench) error {
	s := b.views()
	var all []*program
	for _, keep := range []string{"digests", "keep"} {
		live := b.ours("live, changes: "+keep, "yaml", s, "-group", "off", "-more", "ledger: {changes: "+keep+"}")
		live.then = b.ours("replay, changes: "+keep, "yaml", s, "-group", "off", "-more", "ledger: {changes: "+keep+"}", "-verify")
		all = append(all, live)
	}
	rows, err := b.compare(ctx, "replay", all...)
	for _, p := range all {
		live, ok := find(rows, p.name)
		again, also := find(rows, p.then.name)
		if ok && also {
			b.atLeast(p.then.name+": speed, of the live run", again.Ratio/live.Ratio, 1, "", live.Disturbed+again.Disturbed > 0)
		}
	}
	return err
}
