package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/tridentd/tridentd/bench/workload"
)

// failoverRate is the number of records per second that arrive during failovers.
const failoverRate = 10_000

// failover fills a state with many keys under a journal in Kafka, and keeps records arriving. In each round it kills the
// leader and measures the time to the hot standby's first commit, less the group's session timeout. The next standby
// uses the directory of the killed process.
func failover(ctx context.Context, b *bench) (err error) {
	b.say("\nfailover with %d keys", b.keys)
	topic, remove, err := b.liveTopic(ctx, "failover", 4)
	if err != nil {
		return err
	}
	f := &replicas{bench: b, topic: topic, home: filepath.Join(b.dir, topic)}
	defer func() {
		err = errors.Join(err, f.stop(), remove(), b.dropTopics(context.WithoutCancel(ctx), journalTopic), os.RemoveAll(f.home))
	}()
	if err := errors.Join(os.MkdirAll(f.home, 0o755), b.dropTopics(ctx, journalTopic)); err != nil {
		return err
	}
	if err := f.fill(ctx); err != nil {
		return err
	}
	var took []float64
	disturbed := false
	for round := 1; round <= b.rounds; round++ {
		seconds, other, err := f.takeOver(ctx, round)
		if err != nil {
			return err
		}
		b.say("failover %d: %.2f s after the timeout", round, seconds)
		took = append(took, seconds)
		disturbed = disturbed || other > quietShare
	}
	if err := errors.Join(f.stop(), f.check(ctx)); err != nil {
		return err
	}
	b.figure("failover", "longest, after the group timeout", slices.Max(took), "s")
	b.atMost(fmt.Sprintf("failover with %d keys, after the group timeout", b.keys), median(took), 2, "s", disturbed)
	return nil
}

// replicas are the processes of the failover scenario. Each is nil unless it runs.
type replicas struct {
	*bench
	topic, home                string
	generator, standby, leader *child
}

// replica starts the job in one of two data directories.
func (f *replicas) replica(ctx context.Context, round int, more ...string) (*child, error) {
	args := []string{
		f.bin("ours"), "-brokers", f.kafka.address, "-topic", f.topic,
		"-dir", filepath.Join(f.home, strconv.Itoa(round%2)), "-more", f.kafkaLedger(),
	}
	return f.start(ctx, filepath.Join(f.home, fmt.Sprintf("%d.log", round)), append(args, more...)...)
}

// fill starts the first leader, waits until it has all keys, and starts the generator.
func (f *replicas) fill(ctx context.Context) (err error) {
	keys, load := fmt.Sprint(f.keys), []string{f.bin("load"), "-brokers", f.kafka.address, "-topic", f.topic, "-more"}
	if _, err := outputIn(ctx, f.home, append(load, "-users", keys, "-uniform", "-n", keys)...); err != nil {
		return err
	}
	if f.leader, err = f.replica(ctx, 0, "-live", "-standby", "-n", keys); err != nil {
		return err
	}
	if _, err := f.leader.until(ctx, runLimit, "RESULT"); err != nil {
		return err
	}
	f.generator, err = f.start(ctx, filepath.Join(f.home, "load.log"),
		append(load, "-rate", fmt.Sprint(failoverRate), "-n", fmt.Sprint(math.MaxInt32))...)
	return err
}

// takeOver runs one round. It also returns the fraction of the machine that other processes used during it.
func (f *replicas) takeOver(ctx context.Context, round int) (seconds, other float64, err error) {
	if f.standby, err = f.replica(ctx, round, "-live", "-standby"); err != nil {
		return 0, 0, err
	}
	if _, err := f.standby.until(ctx, runLimit, "FOLLOWING"); err != nil {
		return 0, 0, err
	}
	killed := time.Now()
	err = f.leader.kill()
	f.leader, f.standby = f.standby, nil
	before, uerr := f.usage(f.leader.cmd.Process.Pid)
	if err := errors.Join(err, uerr); err != nil {
		return 0, 0, err
	}
	line, err := f.leader.until(ctx, runLimit, "FIRST ")
	if err != nil {
		return 0, 0, err
	}
	after, err := f.usage(f.leader.cmd.Process.Pid)
	if err != nil {
		return 0, 0, err
	}
	at, err := strconv.ParseInt(strings.TrimPrefix(line, "FIRST "), 10, 64)
	return (time.UnixMilli(at).Sub(killed) - journalLease).Seconds(), others(before, after), err
}

func (f *replicas) stop() (err error) {
	if f.generator != nil {
		err = f.generator.kill()
	}
	for _, c := range []*child{f.standby, f.leader} {
		if c != nil {
			err = errors.Join(err, c.stop())
		}
	}
	f.generator = nil
	f.standby = nil
	f.leader = nil
	return err
}

// check drains the rest of the topic, and verifies that each of its records was counted once.
func (f *replicas) check(ctx context.Context) error {
	name := filepath.Join(f.home, "totals.txt")
	last, err := f.replica(ctx, f.rounds, "-totals", name)
	if err != nil {
		return err
	}
	if err := last.wait(); err != nil {
		return err
	}
	got, err := addUp(name)
	if err != nil {
		return err
	}
	cl, err := kgo.NewClient(kgo.SeedBrokers(f.kafka.address))
	if err != nil {
		return err
	}
	defer cl.Close()
	ends, err := kadm.NewClient(cl).ListEndOffsets(ctx, f.topic)
	if err = errors.Join(err, ends.Error()); err != nil {
		return err
	}
	var records int64
	ends.Each(func(o kadm.ListedOffset) { records += o.Offset })
	if got.Count != records || got.Keys < f.keys {
		return fmt.Errorf("%d records were counted under %d keys, want %d under at least %d", got.Count, got.Keys, records, f.keys)
	}
	return nil
}

// addUp returns the number of keys and the sum of the counts in a file of totals.
func addUp(name string) (sum workload.Expected, _ error) {
	file, err := os.Open(name)
	if err != nil {
		return sum, err
	}
	defer file.Close() //nolint:errcheck // it was only read
	lines := bufio.NewScanner(file)
	for lines.Scan() {
		_, rest, _ := strings.Cut(lines.Text(), " ")
		count, _, _ := strings.Cut(rest, " ")
		n, err := strconv.ParseInt(count, 10, 64)
		if err != nil {
			return sum, fmt.Errorf("%s: %w", name, err)
		}
		sum.Keys, sum.Count = sum.Keys+1, sum.Count+n
	}
	return sum, lines.Err()
}
