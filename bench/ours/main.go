// Command ours runs tridentd on a benchmark topic, as a user's program would, and reports its progress.
//
// It drains the backlog or, with -live, runs until it is stopped. It prints these lines on standard output:
//
//	READY                       batches can begin
//	FOLLOWING                   a standby keeps up with the leader
//	FIRST ms                    the first new batch has been committed and synced
//	AT ms n                     n records are committed; about every 100 ms, with -live
//	RESULT {…}                  -n records are committed or, with -verify, verified (package workload)
//
// Times are milliseconds since 1970.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"path/filepath"
	"runtime/metrics"
	"runtime/pprof"
	"strings"
	"syscall"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/tridentd/tridentd/bench/workload"
	"github.com/tridentd/tridentd/connect/kafka"
	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/replay"
	"github.com/tridentd/tridentd/spec"
)

type flags struct {
	brokers, topic, dir, totals, commits, job, group, zookeeper, table, more, profile string
	n                                                                                 int64
	live, metrics, verify, standby                                                    bool
}

func main() {
	var f flags
	flag.StringVar(&f.brokers, "brokers", "127.0.0.1:9092", "a broker")
	flag.StringVar(&f.topic, "topic", "", "the topic")
	flag.StringVar(&f.dir, "dir", "", "the data directory")
	flag.StringVar(&f.totals, "totals", "", "file for the totals")
	flag.StringVar(&f.commits, "commits", "", "file for the times at which offsets were committed: lines 'partition end nanoseconds'")
	flag.StringVar(&f.job, "job", "yaml", strings.Join(jobNames(), ", "))
	flag.StringVar(&f.group, "group", "", "the consumer group to which offsets are mirrored; off: none")
	flag.StringVar(&f.zookeeper, "zookeeper", "", "HOST:PORT/PATH: also record progress there")
	flag.StringVar(&f.table, "table", "", "job lookup: the static table, CSV")
	flag.StringVar(&f.more, "more", "", "a further line of the pipeline's file")
	flag.StringVar(&f.profile, "cpuprofile", "", "file for a CPU profile")
	flag.Int64Var(&f.n, "n", 0, "number of records after which the result is printed")
	flag.BoolVar(&f.live, "live", false, "run until stopped")
	flag.BoolVar(&f.verify, "verify", false, "replay the committed batches and compare the results")
	flag.BoolVar(&f.metrics, "metrics", false, "keep metrics")
	flag.BoolVar(&f.standby, "standby", false, "wait for the pipeline's lock")
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	if err := f.run(ctx); err != nil {
		fmt.Fprintf(os.Stderr, "ours: %v\n", err)
		os.Exit(1) //nolint:gocritic // nothing is deferred that matters
	}
}

func (f *flags) run(ctx context.Context) (err error) {
	if f.profile != "" {
		out, err := os.Create(f.profile)
		if err != nil {
			return err
		}
		if err := pprof.StartCPUProfile(out); err != nil {
			return err
		}
		defer pprof.StopCPUProfile()
	}
	w := &watch{began: time.Now(), before: allocs(), want: f.n, live: f.live}
	w.drains = f.job == paymentsJob && !f.live
	if f.commits != "" {
		if err := w.logInto(f.commits); err != nil {
			return err
		}
		defer func() {
			e := w.closeLog()
			if err == nil {
				err = e
			}
		}()
	}
	p, err := f.pipeline()
	if err != nil {
		return err
	}
	if f.verify {
		return f.replay(ctx, p)
	}
	o := engine.Options{DataDir: f.dir, UntilCaughtUp: !f.live, Fresh: true, Observer: w, Logger: hclog.New(&hclog.LoggerOptions{Level: hclog.Warn, Output: os.Stderr})}
	o.Standby = f.standby
	o.Drain = w.drains
	if f.metrics {
		o.Registerer = prometheus.NewRegistry()
	}
	h, err := engine.Start(context.WithoutCancel(ctx), p, o)
	if err != nil {
		return err
	}
	if f.standby {
		go reportFollowing(h)
	}
	select {
	case <-ctx.Done():
		h.Drain()
	case <-h.Done():
	}
	if err := h.Wait(); err != nil {
		return err
	}
	if w.drains {
		w.printResult()
	}
	if f.totals == "" {
		return nil
	}
	return f.dump(context.WithoutCancel(ctx), p)
}

// replay runs all batches of the data directory again, which must come out equal.
func (f *flags) replay(ctx context.Context, p *engine.Pipeline) (err error) {
	began, before := time.Now(), allocs()
	db, err := pebblestate.Open(ctx, pebblestate.Options{Dir: filepath.Join(f.dir, p.Name()), ReadOnly: true})
	if err != nil {
		return err
	}
	rep, err := replay.Verify(ctx, p, replay.Options{Store: db})
	if err := errors.Join(err, db.Close()); err != nil {
		return err
	}
	if !rep.States {
		return errors.New("the final states were not compared")
	}
	r := workload.Result{Records: rep.Records, First: began.UnixMilli(), Commit: time.Now().UnixMilli(), Batches: rep.Batches, Allocs: allocs() - before}
	if err := r.Print(os.Stdout); err != nil {
		return err
	}
	return f.dump(ctx, p)
}

// pipeline is the job as it is declared in YAML, or written in Go.
func (f *flags) pipeline() (*engine.Pipeline, error) {
	if f.job == "go" || f.job == paymentsJob {
		src := kafka.New(strings.Split(f.brokers, ",")...).Topics(f.topic)
		switch f.group {
		case "":
		case "off":
			src = src.NoMirror()
		default:
			src = src.Group(f.group)
		}
		if f.job == paymentsJob {
			return payments(src), nil
		}
		return views(src), nil
	}
	text, err := f.yaml()
	if err != nil {
		return nil, err
	}
	if err := os.MkdirAll(f.dir, 0o755); err != nil {
		return nil, err
	}
	file := filepath.Join(f.dir, f.job+".yaml")
	if err := os.WriteFile(file, []byte(text), 0o644); err != nil {
		return nil, err
	}
	s, err := spec.Load(file, spec.Options{})
	if err != nil {
		return nil, err
	}
	pl, err := s.Plan()
	if err != nil {
		return nil, err
	}
	return engine.Wrap(pl), nil
}

func allocs() int64 {
	s := []metrics.Sample{{Name: "/gc/heap/allocs:objects"}, {Name: "/gc/heap/tiny/allocs:objects"}}
	metrics.Read(s)
	return int64(s[0].Value.Uint64() + s[1].Value.Uint64())
}
