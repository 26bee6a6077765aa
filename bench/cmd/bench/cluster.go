package main

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/bench/nexmark/oracle"
	"github.com/tridentd/tridentd/bench/workload"
	api "github.com/tridentd/tridentd/server"
)

// The slots and the partitions divide evenly among three and among four workers.
const clusterSlots, clusterPartitions = 12, 12

// prepareCluster starts the broker, and builds tridentd unless -tridentd names it.
func (b *bench) prepareCluster(ctx context.Context) error {
	if err := b.buildDaemon(ctx); err != nil {
		return err
	}
	return b.startKafka(ctx)
}

// buildDaemon builds tridentd, unless -tridentd names a binary.
func (b *bench) buildDaemon(ctx context.Context) error {
	if b.nexmark.tridentd == "" {
		b.say("building tridentd")
		if err := b.compile(ctx, "../cmd/tridentd", b.bin("tridentd")); err != nil {
			return err
		}
		b.nexmark.tridentd = b.bin("tridentd")
	}
	if _, err := exec.LookPath(b.nexmark.tridentd); err != nil {
		return fmt.Errorf("-tridentd: %w", err)
	}
	return nil
}

// builds returns this build and, with -older, that one.
func (b *bench) builds() (names, binaries []string) {
	if b.older == "" {
		return []string{"this build"}, []string{b.nexmark.tridentd}
	}
	return []string{"this build", "the older build"}, []string{b.nexmark.tridentd, b.older}
}

// contender is one side of a comparison of costs.
type contender struct {
	name string
	run  func() (cost, error)
}

// contest runs two contenders in turns, and returns the median of a ratio of their costs.
func (b *bench) contest(
	scenario string, records int64, sides [2]contender, ratio func(first, second cost) float64,
) (_ float64, disturbed bool, _ error) {
	b.say("\n%s", scenario)
	var ratios []float64
	var costs [2][]cost
	for round := range b.rounds {
		for i := range sides {
			i = (i + round) % len(sides)
			c, err := sides[i].run()
			if err != nil {
				return 0, false, fmt.Errorf("%s: %w", sides[i].name, err)
			}
			b.say("%-28s round %d: CPU %.2f s, broker %.2f s, %d batches, result right", sides[i].name, round+1,
				c.cpu, c.broker, c.batches)
			costs[i] = append(costs[i], c)
			disturbed = disturbed || c.disturbed
		}
		ratios = append(ratios, ratio(costs[0][round], costs[1][round]))
	}
	for i, side := range sides {
		figure := func(of string, seconds func(cost) float64) {
			var all []float64
			for _, c := range costs[i] {
				all = append(all, seconds(c)/float64(records)*1e6)
			}
			b.figure(scenario, side.name+": "+of, median(all), "CPU s per million")
		}
		figure("total", cost.total)
		if len(costs[i][0].cpu) > 1 {
			figure("busiest", func(c cost) float64 { return slices.Max(c.cpu) })
		}
		figure("broker", func(c cost) float64 { return c.broker })
	}
	return median(ratios), disturbed, nil
}

// spread compares the busiest of four workers with a single process.
func (b *bench) spread(job string, records int64, limit float64, run func(workers int) (cost, error)) error {
	ratio, disturbed, err := b.contest("cluster, "+job, records, [2]contender{
		{"4 workers", func() (cost, error) { return run(4) }},
		{"one process", func() (cost, error) { return run(1) }},
	}, func(four, one cost) float64 { return slices.Max(four.cpu) / one.total() })
	if err == nil {
		b.atMost("cluster, "+job+": the busiest of 4 workers against one process", ratio, limit, "times", disturbed)
	}
	return err
}

func clusterPlain(ctx context.Context, b *bench) error {
	if err := b.prepareCluster(ctx); err != nil {
		return err
	}
	return b.spread("plain job", b.records, 0.5, func(workers int) (cost, error) { return b.drainViews(ctx, workers) })
}

func plainJob(broker, topic string) string {
	return fmt.Sprintf(`sources:
  views:
    kafka: {brokers: [%q], topics: [%s]}
    decode: json
    types: {user: string, n: int}
streams:
  totals:
    from: views
    steps:
      - group_by: [user]
      - aggregate: {views: count(), total: sum(n)}
`, broker, topic)
}

func (b *bench) drainViews(ctx context.Context, workers int) (_ cost, err error) {
	c, err := b.newCrew()
	if err != nil {
		return cost{}, err
	}
	topic, remove, err := b.liveTopic(ctx, "views", clusterPartitions)
	if err != nil {
		return cost{}, err
	}
	defer func() { err = errors.Join(err, c.end(ctx), remove()) }()
	if err := c.launch(ctx, "plain", plainJob(b.kafka.address, topic), workers); err != nil {
		return cost{}, err
	}
	var want workload.Expected
	used, err := c.drain(ctx, func() (_ int64, err error) {
		want, err = b.fillViews(ctx, topic)
		return b.records, err
	})
	if err != nil {
		return used, err
	}
	return used, c.checkTotals(ctx, want)
}

// checkTotals queries the plain job's state through the master.
func (c *crew) checkTotals(ctx context.Context, want workload.Expected) error {
	cmd := exec.CommandContext(ctx, c.nexmark.tridentd, "query", c.file(), "totals", "--format", "csv",
		"--data", c.data(c.master))
	cmd.Stderr = os.Stderr
	out, err := cmd.Output()
	if err != nil {
		return fmt.Errorf("querying the totals: %w", err)
	}
	_, rows, _ := strings.Cut(string(out), "\n")
	return want.Compare(strings.NewReader(strings.ReplaceAll(rows, ",", " ")))
}

// fill produces the records that a function passes to send, uncompressed.
func (b *bench) fill(ctx context.Context, records func(send func(*kgo.Record)) error, opts ...kgo.Opt) error {
	cl, err := kgo.NewClient(append(opts, kgo.SeedBrokers(b.kafka.address),
		kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.MaxBufferedRecords(200_000))...)
	if err != nil {
		return err
	}
	defer cl.Close()
	sent := kgo.AbortingFirstErrPromise(cl)
	err = records(func(r *kgo.Record) { cl.Produce(ctx, r, sent.Promise()) })
	return errors.Join(err, cl.Flush(ctx), sent.Err())
}

func (b *bench) fillViews(ctx context.Context, topic string) (workload.Expected, error) {
	g := workload.NewGenerator(workload.Spec{Kind: workload.Views, Records: b.records, Partitions: clusterPartitions})
	err := b.fill(ctx, func(send func(*kgo.Record)) error {
		for range b.records {
			value, partition := g.Next(make([]byte, 0, 80))
			send(&kgo.Record{Topic: topic, Partition: partition, Value: value})
		}
		return nil
	}, kgo.RecordPartitioner(kgo.ManualPartitioner()))
	return g.Expected(), err
}

// clusterJoin measures Nexmark's joins without event time, whose results are complete without a final --drain.
func clusterJoin(ctx context.Context, b *bench) error {
	if err := b.prepareCluster(ctx); err != nil {
		return err
	}
	s, err := newSuite(ctx, b, func(q query) bool { return q.joins() && !strings.Contains(q.pipeline, "time: {") })
	if err != nil {
		return err
	}
	setup := s.setup(engineOracle, 1e6)
	for _, q := range s.queries {
		err = errors.Join(err, b.spread("Nexmark "+q.name, int64(setup.Events), 0.6, func(workers int) (cost, error) {
			return s.drainJoin(ctx, q, setup, workers)
		}))
	}
	return err
}

var pipelineName = regexp.MustCompile(`(?m)^pipeline: .*\n`)

func (s *suite) drainJoin(ctx context.Context, q query, setup Setup, workers int) (_ cost, err error) {
	want, err := s.measure(ctx, q, setup)
	if err != nil {
		return cost{}, err
	}
	data, err := s.generated(ctx, setup)
	if err != nil {
		return cost{}, err
	}
	c, err := s.newCrew()
	if err != nil {
		return cost{}, err
	}
	defer func() { err = errors.Join(err, c.end(ctx)) }()
	prefix, results := c.name+"-", filepath.Join(c.dir, "results")
	var tables []string
	for _, match := range fileSource.FindAllStringSubmatch(q.pipeline, -1) {
		tables = append(tables, match[1])
		if err == nil {
			err = s.createTopic(ctx, prefix+match[1])
		}
	}
	if err != nil {
		return cost{}, err
	}
	pipeline := fromKafka(pipelineName.ReplaceAllString(q.pipeline, ""), s.kafka.address, prefix)
	if err := c.launch(ctx, q.name, pipeline, workers, "NEXMARK_DATA="+data, "NEXMARK_OUT="+results); err != nil {
		return cost{}, err
	}
	used, err := c.drain(ctx, func() (int64, error) { return s.fillTables(ctx, data, prefix, tables) })
	if err := errors.Join(err, c.stopAll()); err != nil {
		return used, err
	}
	files, err := committedFiles(results)
	if err != nil {
		return used, err
	}
	got, _, err := oracle.DB{Data: data}.Actual(ctx, q.sql, files, oracle.Flat)
	if err == nil && got != want.Checksum {
		err = fmt.Errorf("wrong result: %+v, but DuckDB has %+v", got, want.Checksum)
	}
	return used, err
}

func (b *bench) createTopic(ctx context.Context, topic string) error {
	cl, err := kgo.NewClient(kgo.SeedBrokers(b.kafka.address))
	if err != nil {
		return err
	}
	defer cl.Close()
	_, err = kadm.NewClient(cl).CreateTopic(ctx, clusterPartitions, 1, nil, topic)
	return err
}

// fillTables produces the lines of Nexmark's files, keyed by their first field, and returns their number.
func (b *bench) fillTables(ctx context.Context, data, prefix string, tables []string) (n int64, err error) {
	err = b.fill(ctx, func(send func(*kgo.Record)) error {
		for _, table := range tables {
			f, err := os.Open(filepath.Join(data, table+".jsonl"))
			if err != nil {
				return err
			}
			lines := bufio.NewScanner(f)
			for ; lines.Scan(); n++ {
				value := bytes.Clone(lines.Bytes())
				key, _, _ := bytes.Cut(value, []byte(","))
				send(&kgo.Record{Topic: prefix + table, Key: key, Value: value})
			}
			if err := errors.Join(lines.Err(), f.Close()); err != nil {
				return err
			}
		}
		return nil
	})
	return n, err
}

// watchEvery is the interval at which clusterLatency asks the master for new commits. It adds to the measured latency.
const watchEvery = 2 * time.Millisecond

// brokerWarmUp lets the broker compile its code, which takes a minute of CPU time. It is in seconds.
const brokerWarmUp = 120

// clusterLatency measures the time from producing a record until the master's ledger shows its batch.
func clusterLatency(ctx context.Context, b *bench) (err error) {
	if err := b.prepareCluster(ctx); err != nil {
		return err
	}
	b.say("\ncluster, latency: %d records/s for %d s, after %d s of warm-up", latencyRate, b.seconds, brokerWarmUp)
	c, err := b.newCrew()
	if err != nil {
		return err
	}
	topic, remove, err := b.liveTopic(ctx, "latency", clusterPartitions)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, c.end(ctx), remove()) }()
	if err := errors.Join(c.launch(ctx, "latency", plainJob(b.kafka.address, topic), 3), b.waitQuiet(ctx)); err != nil {
		return err
	}
	warm, n := latencyRate*brokerWarmUp, latencyRate*(brokerWarmUp+b.seconds)
	var all []sending
	var seen []sighting
	running, stop := context.WithCancelCause(ctx)
	var load sync.WaitGroup
	defer load.Wait()
	defer stop(nil)
	load.Go(func() {
		var err error
		if all, err = b.produceEvenly(running, topic, n, clusterPartitions); err != nil {
			stop(err)
		}
	})
	load.Go(func() {
		var err error
		if seen, err = c.watch(running, int64(n)); err != nil {
			stop(err)
		}
	})
	select {
	case <-time.After(brokerWarmUp * time.Second):
	case <-running.Done():
	}
	began := time.Now()
	used, err := b.costOf(c.workers, func() error {
		load.Wait()
		return context.Cause(running)
	})
	if err != nil {
		return err
	}
	produced, committed, err := waits(all[warm:], commitTimes(seen))
	if err != nil {
		return err
	}
	const scenario = "cluster, latency"
	b.figure(scenario, "produce to acknowledged, p50", quantile(produced, 0.5), "ms")
	for _, q := range []float64{0.5, 0.9, 0.99} {
		b.figure(scenario, fmt.Sprintf("produce to committed, p%g", 100*q), quantile(committed, q), "ms")
	}
	var read, process, whole []float64
	seen = slices.DeleteFunc(seen, func(s sighting) bool { return s.Time.Before(began) })
	for _, s := range seen {
		read = append(read, 1000*s.Took.Read)
		process = append(process, 1000*s.Took.Process)
		whole = append(whole, float64(s.at-s.Time.UnixNano())/float64(time.Millisecond))
	}
	b.figure(scenario, "a batch: reading, p50", median(read), "ms")
	b.figure(scenario, "a batch: state stage, p50", median(process), "ms")
	b.figure(scenario, "a batch: planned to committed, p50", median(whole), "ms")
	batches := float64(len(seen))
	b.figure(scenario, "batches", batches/float64(b.seconds), "a second")
	b.figure(scenario, "CPU of the 3 workers", 1000*used.total()/batches, "ms a batch")
	b.figure(scenario, "CPU of the master", 1000*used.cpu[c.master]/batches, "ms a batch")
	b.figure(scenario, "CPU of the broker", 1000*used.broker/batches, "ms a batch")
	b.atMost("cluster, 3 workers: latency, p50", quantile(committed, 0.5), 100, "ms", used.disturbed)
	g := workload.NewGenerator(workload.Spec{Kind: workload.Views, Records: int64(n), Partitions: clusterPartitions})
	for range n {
		g.Next(nil)
	}
	return c.checkTotals(ctx, g.Expected())
}

// sighting is a ledger entry, and when it was first seen, in nanoseconds since 1970.
type sighting struct {
	api.LedgerEntry
	at int64
}

// watch polls the master's ledger until it has a number of records.
func (c *crew) watch(ctx context.Context, records int64) (seen []sighting, err error) {
	limit := time.Duration(brokerWarmUp+c.seconds)*time.Second + extraLimit
	errBehind := errors.New("not all records are committed")
	err = poll(ctx, watchEvery, limit, func() error {
		err := c.clients[c.master].Ledger(ctx, batch.Txid(len(seen)+1), 0, func(e api.LedgerEntry) error {
			seen = append(seen, sighting{e, time.Now().UnixNano()})
			records -= e.Records
			return nil
		})
		if err == nil && records > 0 {
			return errBehind
		}
		return err
	})
	return seen, err
}

// commitTimes returns, by partition, when each range was first seen to be committed.
func commitTimes(seen []sighting) [][]commit {
	done := make([][]commit, clusterPartitions)
	for _, s := range seen {
		for _, r := range s.Ranges {
			done[r.Partition] = append(done[r.Partition], commit{r.End, s.at})
		}
	}
	return done
}
