package main

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
)

// warmUpEvents is the size of the run of a query that comes before the measured one, in the same JVM.
const warmUpEvents = 50_000

// flinkJVM is the process of bench/peers/flinksql, which runs one job after another.
type flinkJVM struct {
	*child
	jobs    io.WriteCloser
	version string
}

func (b *bench) flinkSQL(q query) string {
	return filepath.Join(b.root, "bench", "peers", "flinksql", "queries", q.name+".sql")
}

// flinkRuns reports whether a query has a version in Flink SQL.
func (b *bench) flinkRuns(q query) bool {
	_, err := os.Stat(b.flinkSQL(q))
	return err == nil
}

// startFlink starts the JVM unless it is running.
func (s *suite) startFlink(ctx context.Context) error {
	if s.jvm != nil {
		return nil
	}
	classes, err := s.buildPeer(ctx, "flinksql")
	if err != nil {
		return err
	}
	stdin, jobs, err := os.Pipe()
	if err != nil {
		return err
	}
	defer stdin.Close() //nolint:errcheck // the process has its own descriptor
	// The parallel collector needs less CPU than G1.
	args := append(s.java("-XX:+UseParallelGC", "-Xms"+s.heap), "-cp", classes, "Peer")
	c, err := startChild(ctx, stdin, filepath.Join(s.dir, "flink.log"), args...)
	if err != nil {
		return errors.Join(err, jobs.Close())
	}
	s.jvm = &flinkJVM{child: c, jobs: jobs}
	line, err := c.until(ctx, runLimit, "VERSION ")
	if err != nil {
		return errors.Join(err, s.stopFlink())
	}
	s.jvm.version = strings.TrimPrefix(line, "VERSION ")
	return nil
}

func (s *suite) stopFlink() error {
	jvm := s.jvm
	if jvm == nil {
		return nil
	}
	s.jvm = nil
	return errors.Join(jvm.jobs.Close(), jvm.wait())
}

// runFlink runs a query on a few events, and then on all. It records the JVM's CPU time during the second job.
func (s *suite) runFlink(ctx context.Context, q query, r *NexmarkRun, work string) error {
	if err := s.startFlink(ctx); err != nil {
		return err
	}
	if r.Events > warmUpEvents {
		warmUp := NexmarkRun{Setup: Setup{Events: warmUpEvents, Rate: r.Rate}}
		if err := s.flinkJob(ctx, q, &warmUp, filepath.Join(work, "warm-up")); err != nil {
			return err
		}
	}
	return s.flinkJob(ctx, q, r, work)
}

func (s *suite) flinkJob(ctx context.Context, q query, r *NexmarkRun, work string) error {
	sql, err := os.ReadFile(s.flinkSQL(q))
	if err != nil {
		return err
	}
	prefix, err := s.topics(ctx, r.Setup)
	if err != nil {
		return err
	}
	r.Version = s.jvm.version
	return s.timed(r, func() error {
		pid := s.jvm.cmd.Process.Pid
		before, err := processorTime(pid)
		if err != nil {
			return err
		}
		err = s.submit(ctx, map[string]any{
			"sql": string(sql), "brokers": s.kafka.address, "prefix": prefix, "work": work, "updating": q.updating(),
			"side": filepath.Join(s.dir, r.input(), "side.jsonl"),
		})
		if err != nil {
			return err
		}
		after, err := processorTime(pid)
		r.CPU = (after - before).Seconds()
		return err
	})
}

// submit sends a job to the JVM and waits for its end.
func (s *suite) submit(ctx context.Context, job any) error {
	if err := json.NewEncoder(s.jvm.jobs).Encode(job); err != nil {
		return errors.Join(err, s.stopFlink())
	}
	line, err := s.jvm.until(ctx, runLimit, "DONE")
	if err != nil {
		err = errors.Join(err, s.jvm.jobs.Close(), s.jvm.kill())
		s.jvm = nil // the next query gets a new one
		return err
	}
	if reason, failed := strings.CutPrefix(line, "DONE "); failed {
		return errors.New(reason)
	}
	return nil
}
