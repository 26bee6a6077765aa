package main

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"maps"
	"math/big"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// changeRate is the number of change events a second while the latency of TPC-H is measured.
const changeRate = 200

// tpchFlags are the settings of the scenarios that run TPC-H on a cluster.
type tpchFlags struct {
	scale float64
}

func (f *tpchFlags) register(fs *flag.FlagSet) {
	fs.Float64Var(&f.scale, "scale", 0.1, "cluster-tpch*: the scale of TPC-H")
}

// tpchJob is one query of TPC-H, with its events and the result after all of them.
type tpchJob struct {
	name, pipeline    string
	tables            []string
	snapshot, changes []tableEvent
	want              map[string]int
}

type tableEvent struct {
	table      int // in tpchJob.tables
	key, value []byte
	progress   float64 // through the table's changes, from 0 to 1
}

var (
	tableSource = regexp.MustCompile(`file: \{paths: \["[^"]*/(\w+)\.jsonl"\]\}`)
	leadingKey  = regexp.MustCompile(`key":\d+`) // the first column of each table is part of its key
)

// loadTPCH returns a query. The first call generates the events of all.
func (b *bench) loadTPCH(ctx context.Context, name string) (*tpchJob, error) {
	home, data := filepath.Join(b.root, "bench", "tpch"), filepath.Join(b.dir, fmt.Sprint("tpch-", b.tpch.scale, "-", b.seconds))
	if _, err := os.Stat(data); err != nil {
		b.say("generating TPC-H at scale %g", b.tpch.scale)
		out, err := exec.CommandContext(ctx, "python3", "-B", filepath.Join(home, "events.py"), data, fmt.Sprint(b.tpch.scale),
			fmt.Sprint(changeRate*b.seconds), "q03", "q05", "q09").CombinedOutput()
		if err != nil {
			return nil, errors.Join(fmt.Errorf("events.py, which needs bench/tpch/requirements.txt: %w\n%s", err, out), os.RemoveAll(data))
		}
	}
	text, err := os.ReadFile(filepath.Join(home, "queries", name+".yaml"))
	if err != nil {
		return nil, err
	}
	j := &tpchJob{name: name, pipeline: pipelineName.ReplaceAllString(string(text), "")}
	for table, match := range tableSource.FindAllStringSubmatch(j.pipeline, -1) {
		events, err := os.ReadFile(filepath.Join(data, match[1]+".jsonl"))
		if err != nil {
			return nil, err
		}
		first := len(j.changes)
		for line := range bytes.Lines(events) {
			if e := (tableEvent{table: table, key: leadingKey.Find(line), value: bytes.TrimSpace(line)}); bytes.HasSuffix(e.value, []byte(`"r"}`)) {
				j.snapshot = append(j.snapshot, e)
			} else {
				j.changes = append(j.changes, e)
			}
		}
		for i := first; i < len(j.changes); i++ {
			j.changes[i].progress = float64(i-first) / float64(len(j.changes)-first)
		}
		j.tables = append(j.tables, match[1])
	}
	slices.SortStableFunc(j.changes, func(a, b tableEvent) int { return cmp.Compare(a.progress, b.progress) })
	j.want, err = foldRows(filepath.Join(data, name+".result"))
	return j, err
}

// foldRows counts the rows in files of JSON lines. A row whose op is "delete" takes one away.
func foldRows(files ...string) (map[string]int, error) {
	rows := map[string]int{}
	for _, file := range files {
		text, err := os.ReadFile(file)
		if err != nil {
			return nil, err
		}
		in := json.NewDecoder(bytes.NewReader(text))
		for in.UseNumber(); in.More(); {
			var row map[string]any
			if err := in.Decode(&row); err != nil {
				return nil, fmt.Errorf("%s: %w", file, err)
			}
			weight := 1
			if row["op"] == "delete" {
				weight = -1
			}
			delete(row, "op")
			for name, v := range row { // order: each field by itself
				if n, ok := new(big.Rat).SetString(fmt.Sprint(v)); ok { // a decimal may be a string, with trailing zeros
					row[name] = n
				}
			}
			rows[fmt.Sprint(row)] += weight
		}
	}
	maps.DeleteFunc(rows, func(_ string, n int) bool { return n == 0 })
	return rows, nil
}

// runTPCH starts a query, calls work with the names of its tables' topics, and compares the sink with DuckDB's result.
func (b *bench) runTPCH(ctx context.Context, j *tpchJob, binary string, workers int, work func(c *crew, topics []string) error) (err error) {
	c, err := b.newCrew()
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, c.end(ctx)) }()
	var topics []string
	for i, table := range j.tables {
		topics = append(topics, c.name+"-"+table)
		if err := b.createTopic(ctx, topics[i]); err != nil {
			return err
		}
	}
	c.binary = binary
	source := fmt.Sprintf(`kafka: {brokers: [%q], topics: [%s-${1}], group: "off"}`, b.kafka.address, c.name)
	if err := c.launch(ctx, j.name, tableSource.ReplaceAllString(j.pipeline, source), workers); err != nil {
		return err
	}
	if err := errors.Join(work(c, topics), c.stopAll()); err != nil {
		return err
	}
	files, err := committedFiles(filepath.Join(c.dir, "results"))
	if err != nil {
		return err
	}
	got, err := foldRows(files...)
	if err == nil && !maps.Equal(got, j.want) {
		err = fmt.Errorf("wrong result: %v, but DuckDB has %v", got, j.want)
	}
	return err
}

// drainEvents measures how the crew works off a backlog of events.
func (c *crew) drainEvents(ctx context.Context, topics []string, events []tableEvent) (cost, error) {
	return c.drain(ctx, func() (int64, error) {
		return int64(len(events)), c.fill(ctx, func(send func(*kgo.Record)) error {
			for _, e := range events {
				send(&kgo.Record{Topic: topics[e.table], Key: e.key, Value: e.value})
			}
			return nil
		})
	})
}

// clusterTPCH compares the busiest of four workers with a single process while they load the tables of Q3 and Q9.
func clusterTPCH(ctx context.Context, b *bench) error {
	if err := b.prepareCluster(ctx); err != nil {
		return err
	}
	for _, name := range []string{"q03", "q09"} {
		j, err := b.loadTPCH(ctx, name)
		if err != nil {
			return err
		}
		events := slices.Concat(j.snapshot, j.changes)
		err = b.spread("TPC-H "+name, int64(len(events)), 0.6, func(workers int) (used cost, err error) {
			err = b.runTPCH(ctx, j, b.nexmark.tridentd, workers, func(c *crew, topics []string) (err error) {
				used, err = c.drainEvents(ctx, topics, events)
				return err
			})
			return used, err
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// clusterTPCHLatency measures how long three workers take to commit a change to the tables of Q5. The binaries take turns.
func clusterTPCHLatency(ctx context.Context, b *bench) error {
	if err := b.prepareCluster(ctx); err != nil {
		return err
	}
	j, err := b.loadTPCH(ctx, "q05")
	if err != nil {
		return err
	}
	const scenario = "cluster, latency of TPC-H q05"
	b.say("\n%s: %d changes, %d a second", scenario, len(j.changes), changeRate)
	names, binaries := b.builds()
	medians, disturbed := make([][]float64, len(binaries)), false
	for round := range b.rounds {
		for i := range binaries {
			i = (i + round) % len(binaries)
			err := b.runTPCH(ctx, j, binaries[i], 3, func(c *crew, topics []string) error {
				if _, err := c.drainEvents(ctx, topics, j.snapshot); err != nil {
					return err
				}
				took, used, err := c.followChanges(ctx, j, topics)
				if err == nil {
					b.say("%-16s round %d: p50 %.0f ms, p99 %.0f ms; %d batches, each with %.0f ms of CPU in the workers and %.0f in the broker",
						names[i], round+1, median(took), quantile(took, 0.99), used.batches,
						1000*used.total()/float64(used.batches), 1000*used.broker/float64(used.batches))
					medians[i] = append(medians[i], median(took))
					disturbed = disturbed || used.disturbed
				}
				return err
			})
			if err != nil {
				return fmt.Errorf("%s: %w", names[i], err)
			}
		}
	}
	for i := range binaries {
		b.figure(scenario, names[i]+": produce to committed, p50", median(medians[i]), "ms")
	}
	if len(binaries) > 1 {
		b.atMost(scenario+": p50 against the older build", median(medians[0])/median(medians[1]), 0.5, "times", disturbed)
	}
	return nil
}

// followChanges produces the changes at an even rate, and returns the milliseconds until each was seen to be committed.
func (c *crew) followChanges(ctx context.Context, j *tpchJob, topics []string) (took []float64, used cost, err error) {
	began := time.Now()
	var all []sending
	var seen []sighting
	used, err = c.costOf(c.workers, func() error {
		running, stop := context.WithCancelCause(ctx)
		defer stop(nil)
		var producing sync.WaitGroup
		producing.Go(func() {
			var err error
			if all, err = c.produceChanges(running, j, topics); err != nil {
				stop(err)
			}
		})
		var err error
		if seen, err = c.watch(running, int64(len(j.snapshot)+len(j.changes))); err != nil {
			stop(err)
		}
		producing.Wait()
		return context.Cause(running)
	})
	if err != nil {
		return nil, used, err
	}
	done := make([][]commit, len(topics)*clusterPartitions)
	for _, s := range seen {
		for _, r := range s.Ranges {
			at := slices.Index(topics, r.Topic)*clusterPartitions + int(r.Partition)
			done[at] = append(done[at], commit{r.End, s.at})
		}
		if !s.Time.Before(began) {
			used.batches++
		}
	}
	_, took, err = waits(all, done)
	return took, used, err
}

// produceChanges sends each change by itself. It numbers the partitions of all topics consecutively.
func (c *crew) produceChanges(ctx context.Context, j *tpchJob, topics []string) ([]sending, error) {
	cl, err := kgo.NewClient(kgo.SeedBrokers(c.kafka.address), kgo.ProducerLinger(0), kgo.MetadataMinAge(10*time.Millisecond))
	if err != nil {
		return nil, err
	}
	defer cl.Close()
	all, began := make([]sending, len(j.changes)), time.Now()
	for i, e := range j.changes {
		time.Sleep(time.Until(began.Add(time.Duration(i) * time.Second / changeRate)))
		s := &all[i]
		s.sent = time.Now().UnixNano()
		cl.Produce(ctx, &kgo.Record{Topic: topics[e.table], Key: e.key, Value: e.value}, func(r *kgo.Record, err error) {
			s.acked = time.Now().UnixNano()
			s.partition = int32(e.table)*clusterPartitions + r.Partition
			s.offset = r.Offset
			s.failed = err
		})
	}
	err = cl.Flush(ctx)
	for i := 0; i < len(all) && err == nil; i++ {
		err = all[i].failed
	}
	return all, err
}
