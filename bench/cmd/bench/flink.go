package main

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// flinkJVM is the process of bench/peers/flinksql, which runs one job after another.
type flinkJVM struct {
	*child
	jobs    io.WriteCloser
	version string
}

// startFlink starts the JVM unless it is running.
func (b *bench) startFlink(ctx context.Context, options ...string) error {
	if b.jvm != nil {
		return nil
	}
	classes, err := b.buildPeer(ctx, "flinksql")
	if err != nil {
		return err
	}
	stdin, jobs, err := os.Pipe()
	if err != nil {
		return err
	}
	defer stdin.Close() //nolint:errcheck // the process has its own descriptor
	// The parallel collector needs less CPU than G1.
	args := slices.Concat(b.java("-XX:+UseParallelGC", "-Xms"+b.heap), options, []string{"-cp", classes, "Peer"})
	c, err := startChild(ctx, stdin, filepath.Join(b.dir, "flink.log"), args...)
	if err != nil {
		return errors.Join(err, jobs.Close())
	}
	b.jvm = &flinkJVM{child: c, jobs: jobs}
	line, err := c.until(ctx, runLimit, "VERSION ")
	if err != nil {
		return errors.Join(err, b.stopFlink())
	}
	b.jvm.version = strings.TrimPrefix(line, "VERSION ")
	return nil
}

func (b *bench) stopFlink() error {
	jvm := b.jvm
	if jvm == nil {
		return nil
	}
	b.jvm = nil
	return errors.Join(jvm.jobs.Close(), jvm.wait())
}

// submit sends a job to the JVM and waits for its end.
func (b *bench) submit(ctx context.Context, job any) error {
	if err := json.NewEncoder(b.jvm.jobs).Encode(job); err != nil {
		return errors.Join(err, b.stopFlink())
	}
	line, err := b.jvm.until(ctx, runLimit, "DONE")
	if err != nil {
		err = errors.Join(err, b.jvm.jobs.Close(), b.jvm.kill())
		b.jvm = nil // the next job gets a new one
		return err
	}
	if reason, failed := strings.CutPrefix(line, "DONE "); failed {
		return errors.New(reason)
	}
	return nil
}

// timedInFlink runs a job, and records the JVM's CPU time meanwhile.
func (b *bench) timedInFlink(ctx context.Context, r *NexmarkRun, job any) error {
	return b.timed(r, func() error {
		pid := b.jvm.cmd.Process.Pid
		before, err := processorTime(pid)
		if err != nil {
			return err
		}
		if err := b.submit(ctx, job); err != nil {
			return err
		}
		after, err := processorTime(pid)
		r.CPU = (after - before).Seconds()
		return err
	})
}
