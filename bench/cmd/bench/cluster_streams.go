package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"
)

// clusterStreams compares three workers with three instances of Kafka Streams on the plain job.
func clusterStreams(ctx context.Context, b *bench) error {
	const n = 3
	if err := b.prepareCluster(ctx); err != nil {
		return err
	}
	classes, err := b.buildPeer(ctx, "kstreams")
	if err != nil {
		return err
	}
	ratio, disturbed, err := b.contest("cluster, against Kafka Streams", b.records, [2]contender{
		{"3 workers", func() (cost, error) { return b.drainViews(ctx, n) }},
		{"3 Kafka Streams instances", func() (cost, error) { return b.drainStreams(ctx, classes, n) }},
	}, func(ours, theirs cost) float64 { return theirs.total() / ours.total() })
	if err == nil {
		b.atLeast("cluster: CPU of 3 Kafka Streams instances against 3 workers", ratio, 5, "times", disturbed)
	}
	return err
}

// instances are processes of bench/peers/kstreams/Instance.java.
type instances struct {
	processes []*child
	inputs    []io.WriteCloser
}

// ask sends a command to all instances, and returns their numeric answers.
func (s *instances) ask(ctx context.Context, command string) ([]int64, error) {
	answers := make([]int64, len(s.processes))
	for i, p := range s.processes {
		if _, err := fmt.Fprintln(s.inputs[i], command); err != nil {
			return nil, err
		}
		line, err := p.until(ctx, extraLimit, "ANSWER ")
		if err != nil {
			return nil, err
		}
		if _, err := fmt.Sscan(strings.TrimPrefix(line, "ANSWER "), &answers[i]); err != nil {
			return nil, err
		}
	}
	return answers, nil
}

// await repeats a command until the answers are all positive and add up to a total.
func (s *instances) await(ctx context.Context, command string, total int64) error {
	var failed error
	err := poll(ctx, 100*time.Millisecond, runLimit, func() error {
		var answers []int64
		answers, failed = s.ask(ctx, command)
		if failed != nil {
			return nil
		}
		var sum int64
		for _, n := range answers {
			sum += n
		}
		if sum < total || slices.Min(answers) <= 0 {
			return fmt.Errorf("%s: %d, want a total of %d", command, answers, total)
		}
		return nil
	})
	return errors.Join(failed, err)
}

// drainStreams is drainViews for Kafka Streams. The start of the JVMs and their rebalances are not measured.
func (b *bench) drainStreams(ctx context.Context, classes string, n int) (_ cost, err error) {
	c, err := b.newCrew()
	if err != nil {
		return cost{}, err
	}
	topic, remove, err := b.liveTopic(ctx, "views", clusterPartitions)
	if err != nil {
		return cost{}, err
	}
	var s instances
	defer func() {
		for i, p := range s.processes {
			err = errors.Join(err, s.inputs[i].Close(), p.kill())
		}
		err = errors.Join(err, c.end(ctx), remove())
	}()
	totals := func(i int) string { return filepath.Join(c.dir, fmt.Sprint("totals-", i)) }
	for i := range n {
		in, out, err := os.Pipe()
		if err != nil {
			return cost{}, err
		}
		p, err := startChild(ctx, in, c.data(i)+".log", slices.Concat([]string{
			"env", "BOOTSTRAP=" + b.kafka.address, "TOPIC=" + topic, "APP=" + c.name, "WORK=" + c.data(i),
			"TOTALS=" + totals(i), "THREADS=1",
		}, b.java("-XX:+UseG1GC"), []string{"-cp", classes, "Instance"})...)
		if err := errors.Join(err, in.Close()); err != nil {
			return cost{}, errors.Join(err, out.Close())
		}
		s.processes = append(s.processes, p)
		s.inputs = append(s.inputs, out)
	}
	// Each partition has a task before the repartition topic, and one after it.
	if err := s.await(ctx, "tasks", 2*clusterPartitions); err != nil {
		return cost{}, err
	}
	if _, err := s.ask(ctx, "pause"); err != nil {
		return cost{}, err
	}
	want, err := b.fillViews(ctx, topic)
	if err := errors.Join(err, b.waitQuiet(ctx)); err != nil {
		return cost{}, err
	}
	used, err := b.costOf(s.processes, func() error {
		if _, err := s.ask(ctx, "resume"); err != nil {
			return err
		}
		if err := s.await(ctx, "added", b.records); err != nil {
			return err
		}
		return s.await(ctx, "committed", int64(n))
	})
	if err != nil {
		return used, err
	}
	if _, err := s.ask(ctx, "totals"); err != nil {
		return used, err
	}
	var all []byte
	for i := range n {
		part, err := os.ReadFile(totals(i))
		if err != nil {
			return used, err
		}
		all = append(all, part...)
	}
	return used, want.Compare(bytes.NewReader(all))
}
