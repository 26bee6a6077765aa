package main

import (
	"context"
	"os"
	"path/filepath"
)

// warmUpEvents is the size of the run of a query that comes before the measured one, in the same JVM.
const warmUpEvents = 50_000

func (b *bench) flinkSQL(q query) string {
	return filepath.Join(b.root, "bench", "peers", "flinksql", "queries", q.name+".sql")
}

// flinkRuns reports whether a query has a version in Flink SQL.
func (b *bench) flinkRuns(q query) bool {
	_, err := os.Stat(b.flinkSQL(q))
	return err == nil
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
	return s.timedInFlink(ctx, r, map[string]any{
		"sql": string(sql), "brokers": s.kafka.address, "prefix": prefix, "work": work, "updating": q.updating(),
		"side": filepath.Join(s.dir, r.input(), "side.jsonl"),
	})
}
