package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/tridentd/tridentd/bench/workload"
)

const (
	// latencyRate is how many records are sent in a second.
	latencyRate = 1000
	// warmSeconds go before the first round. A broker whose code isn't compiled yet is slow, which would flatter the ratios to it.
	warmSeconds = 60
	// settleSeconds lead each run and don't count: producer and consumer connect and find the new topic.
	settleSeconds = 2
	// floorSeconds bound the bare consumer's run: it has nothing that could age.
	floorSeconds = 300
	// smallLedger is a bound that a long run meets within minutes.
	smallLedger = "ledger: {retention: {size: 32MiB}}"
)

// sending is one record's way: when it was sent, and when the broker had it.
type sending struct {
	partition   int32
	offset      int64
	sent, acked int64 // nanoseconds since 1970
	failed      error
}

// follower is a consumer whose latency is asked for.
type follower struct {
	name    string // of what it does
	command []string
	seconds int
	rounds  []*followed
}

// pooled is all rounds as one.
func (f *follower) pooled() *followed {
	all := &followed{}
	for _, r := range f.rounds {
		all.produced = append(all.produced, r.produced...)
		all.committed = append(all.committed, r.committed...)
		all.disk, all.disturbed = max(all.disk, r.disk), all.disturbed || r.disturbed
	}
	return all
}

// latency has a bare consumer and ours, by turns, follow records that are sent one by one at an even rate.
func latency(ctx context.Context, b *bench) error {
	b.say("\nlatency: %d records/s for %d s", latencyRate, b.seconds)
	bare := &follower{name: "synced by a bare consumer", command: []string{b.bin("floor")}, seconds: min(b.seconds, floorSeconds)}
	us := &follower{name: "committed and synced", seconds: b.seconds}
	live := []string{b.bin("ours"), "-live", "-more", smallLedger}
	if _, err := b.follow(ctx, min(warmSeconds, b.seconds*b.rounds), live...); err != nil {
		return err
	}
	both := []*follower{bare, us}
	for round := range b.rounds {
		us.command = b.profiled(fmt.Sprint("latency-", round+1), live...)
		for i := range both {
			f := both[(i+round)%len(both)]
			r, err := b.follow(ctx, f.seconds, f.command...)
			if err != nil {
				return err
			}
			f.rounds = append(f.rounds, r)
			b.say("%-28s round %d: p50 %5.2f ms  p99 %6.2f ms, %.2f times the broker's", f.name, round+1, quantile(r.committed, 0.5), quantile(r.committed, 0.99), r.ofBroker())
		}
	}
	floor, ours := bare.pooled(), us.pooled()
	for _, q := range []float64{0.5, 0.9, 0.99, 0.999, 1} {
		name := fmt.Sprintf(", p%g", 100*q)
		b.figure("latency", "produce to acknowledged"+name, quantile(ours.produced, q), "ms")
		b.figure("latency", "produce to "+bare.name+name, quantile(floor.committed, q), "ms")
		b.figure("latency", "produce to "+us.name+name, quantile(ours.committed, q), "ms")
	}
	if c, minute := us.rounds[0].committed, 60*latencyRate; len(c) >= 2*minute {
		for _, q := range []float64{0.5, 0.99} {
			b.figure("latency", fmt.Sprintf("p%g in the first minute", 100*q), quantile(c[:minute], q), "ms")
			b.figure("latency", fmt.Sprintf("p%g in the last minute", 100*q), quantile(c[len(c)-minute:], q), "ms")
		}
	}
	b.figure("latency", "data directory in the end", float64(ours.disk)/(1<<20), "MB")
	b.atMost("latency, p50", quantile(ours.committed, 0.5), 2, "ms", ours.disturbed)
	b.atMost("latency, p99, of the broker's own", ours.ofBroker(), 2, "times", ours.disturbed)
	b.atMost("the same of the bare consumer, for comparison", floor.ofBroker(), 2, "times", floor.disturbed)
	return nil
}

// followed is how one consumer kept up.
type followed struct {
	produced, committed []float64 // milliseconds from each record's sending, in that order
	disk                int64     // bytes in its directory
	disturbed           bool
}

func (f *followed) ofBroker() float64 {
	return quantile(f.committed, 0.99) / quantile(f.produced, 0.99)
}

// follow sends records to a new topic while a command consumes them. When each was synced is what that has noted.
func (b *bench) follow(ctx context.Context, seconds int, consumer ...string) (_ *followed, err error) {
	const partitions = 4
	topic, remove, err := b.liveTopic(ctx, "latency", partitions)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, remove()) }()
	dir := filepath.Join(b.dir, topic)
	defer os.RemoveAll(dir) //nolint:errcheck // only room on the disk is lost
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return nil, err
	}
	if err := b.waitQuiet(ctx); err != nil {
		return nil, err
	}
	commits, data := filepath.Join(dir, "commits.txt"), filepath.Join(dir, "data")
	warm := latencyRate * settleSeconds
	n := warm + latencyRate*seconds
	before, err := b.usage(os.Getpid()) // which is the generator
	if err != nil {
		return nil, err
	}
	us, err := b.start(ctx, filepath.Join(dir, "consumer.log"),
		append(consumer, "-brokers", b.kafka.address, "-topic", topic, "-dir", data, "-n", fmt.Sprint(n), "-commits", commits)...)
	if err != nil {
		return nil, err
	}
	stopped := false
	defer func() {
		if !stopped {
			err = errors.Join(err, us.stop())
		}
	}()
	if _, err := us.until(ctx, startLimit, "READY"); err != nil {
		return nil, err
	}
	all, err := b.produceEvenly(ctx, topic, n, partitions)
	if err != nil {
		return nil, err
	}
	if _, err := us.until(ctx, extraLimit, "RESULT"); err != nil {
		return nil, err
	}
	after, err := b.usage(us.cmd.Process.Pid)
	if err != nil {
		return nil, err
	}
	stopped = true
	if err := us.stop(); err != nil {
		return nil, err
	}
	done, err := readCommits(commits, partitions)
	if err != nil {
		return nil, err
	}
	produced, committed, err := waits(all, done)
	if err != nil {
		return nil, err
	}
	disk, err := size(data)
	if err != nil {
		return nil, err
	}
	own, err := processorTime(os.Getpid())
	if err != nil {
		return nil, err
	}
	after.own += own
	return &followed{produced: produced[warm:], committed: committed[warm:], disk: disk, disturbed: others(before, after) > quietShare}, nil
}

// produceEvenly sends n records, each by itself.
func (b *bench) produceEvenly(ctx context.Context, topic string, n int, partitions int32) ([]sending, error) {
	cl, err := kgo.NewClient(kgo.SeedBrokers(b.kafka.address), kgo.DefaultProduceTopic(topic), kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.ProducerLinger(0))
	if err != nil {
		return nil, err
	}
	defer cl.Close()
	g := workload.NewGenerator(workload.Spec{Kind: workload.Views, Records: int64(n), Partitions: partitions})
	all := make([]sending, n)
	began := time.Now()
	for i := range all {
		if wait := time.Until(began.Add(time.Duration(i) * time.Second / latencyRate)); wait > 0 {
			time.Sleep(wait)
		}
		v, part := g.Next(nil)
		s := &all[i]
		s.sent = time.Now().UnixNano()
		cl.Produce(ctx, &kgo.Record{Value: v, Partition: part}, func(r *kgo.Record, err error) {
			s.acked = time.Now().UnixNano()
			s.partition = r.Partition
			s.offset = r.Offset
			s.failed = err
		})
	}
	if err := cl.Flush(ctx); err != nil {
		return nil, err
	}
	for i := range all {
		if all[i].failed != nil {
			return nil, all[i].failed
		}
	}
	return all, nil
}

// commit is when a partition's records before end were committed.
type commit struct{ end, at int64 }

// readCommits reads what a consumer noted: by partition, in the order of offsets.
func readCommits(name string, partitions int) ([][]commit, error) {
	f, err := os.Open(name)
	if err != nil {
		return nil, err
	}
	defer f.Close() //nolint:errcheck // it was only read
	out := make([][]commit, partitions)
	for sc := bufio.NewScanner(f); sc.Scan(); {
		var part int
		var c commit
		if _, err := fmt.Sscan(sc.Text(), &part, &c.end, &c.at); err != nil || part < 0 || part >= partitions {
			return nil, fmt.Errorf("%s: %q", name, sc.Text())
		}
		out[part] = append(out[part], c)
	}
	return out, nil
}

// waits are the records' times until they were acknowledged and until they were committed, in milliseconds, in the order
// in which they were sent.
func waits(all []sending, done [][]commit) (produced, committed []float64, err error) {
	const milli = float64(time.Millisecond)
	for _, s := range all {
		cs := done[s.partition]
		i, _ := slices.BinarySearchFunc(cs, s.offset+1, func(c commit, offset int64) int { return int(c.end - offset) })
		if i == len(cs) {
			return nil, nil, fmt.Errorf("partition %d, offset %d: no commit was noted", s.partition, s.offset)
		}
		produced = append(produced, float64(s.acked-s.sent)/milli)
		committed = append(committed, float64(cs[i].at-s.sent)/milli)
	}
	return produced, committed, nil
}

// quantile of nothing is 0.
func quantile(vs []float64, q float64) float64 {
	if len(vs) == 0 {
		return 0
	}
	vs = slices.Sorted(slices.Values(vs))
	return vs[int(q*float64(len(vs)-1))]
}

// size is what the files below dir hold.
func size(dir string) (int64, error) {
	var n int64
	err := filepath.WalkDir(dir, func(_ string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		fi, err := d.Info()
		if err == nil {
			n += fi.Size()
		}
		return err
	})
	return n, err
}
