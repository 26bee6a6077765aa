package main

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"path/filepath"
	"time"

	"github.com/tridentd/tridentd/bench/internal/everyday"
)

// liveEngine is a running job.
type liveEngine interface {
	// suspend keeps the engine from disturbing the turns of others, until resume.
	suspend() error
	resume() error
	footprint(ctx context.Context) (footprint, error)
	end(ctx context.Context) error
}

// footprint is what the processes of an engine have used so far.
type footprint struct {
	cpu        time.Duration // without compiling
	compiling  time.Duration // of a JVM
	peakMemory int64
	batches    int64 // of tridentd
}

func footprintOf(processes ...*child) (f footprint, _ error) {
	for _, p := range processes {
		cpu, cpuErr := exactTime(p.cmd.Process.Pid)
		memory, memoryErr := peakMemory(p.cmd.Process.Pid)
		if err := errors.Join(cpuErr, memoryErr); err != nil {
			return f, fmt.Errorf("%w\n%s", err, tail(p.log))
		}
		f.cpu += cpu
		f.peakMemory += memory
	}
	return f, nil
}

// liveTridentd is never suspended, because it is nearly idle without input, and a cluster would lose its workers.
type liveTridentd struct{ *crew }

func (l *lane) startLiveTridentd(ctx context.Context) error {
	workers := l.everyday.live.workers
	p := everydayProcess{work: l.work, prefix: l.feed.prefix, output: l.output, limits: l.everyday.limits}
	if workers > 1 {
		p.limits.Slots = clusterSlots
	}
	args, env, err := l.define(p)
	if err != nil {
		return err
	}
	if l.job.IsView {
		args = append(args, "--pg-listen", "127.0.0.1:0")
	}
	c := &crew{bench: l.bench, name: l.output, dir: l.work, binary: l.binary}
	l.engine = liveTridentd{c}
	return c.launchWith(ctx, fmt.Sprintf("%s-%d-%s", l.job.Name, l.rate, filepath.Base(l.binary)), workers, env, args...)
}

func (liveTridentd) suspend() error { return nil }
func (liveTridentd) resume() error  { return nil }

func (e liveTridentd) footprint(ctx context.Context) (footprint, error) {
	f, err := footprintOf(e.workers...)
	if err != nil {
		return f, err
	}
	_, st, err := e.committed(ctx)
	f.batches = int64(st.Committed)
	return f, err
}

// end leaves the files, the input and the output to the lane. It removes only the topics of a cluster.
func (e liveTridentd) end(ctx context.Context) error {
	return errors.Join(e.stopAll(), e.dropTopics(context.WithoutCancel(ctx), "tridentd."+e.name+"."))
}

// liveFlink is a JVM with one job. It polls and checkpoints even without input, so it is stopped between its turns.
type liveFlink struct{ *flinkJVM }

func (l *lane) startLiveFlink(ctx context.Context) error {
	statements, err := l.job.FlinkSQL(l.kafka.address, l.feed.prefix, l.output, everyday.Live)
	if err != nil {
		return err
	}
	side := filepath.Join(l.work, "regions.jsonl")
	if err := writeRegions(side, l.input); err != nil {
		return err
	}
	// A compiler thread that ends would take its CPU time out of compilerTime.
	if err := l.startFlink(ctx, "-XX:-UseDynamicNumberOfCompilerThreads"); err != nil {
		return err
	}
	jvm := l.jvm
	l.jvm = nil // it takes no other job
	l.engine = liveFlink{jvm}
	interval := fmt.Sprint(cmp.Or(l.everyday.limits.Interval, time.Second).Milliseconds(), " ms")
	settings := map[string]string{
		"execution.checkpointing.interval":    interval,
		"table.exec.mini-batch.allow-latency": interval,
		"heartbeat.timeout":                   "10 min",
		"pekko.ask.timeout":                   "10 min",
	}
	maps.Copy(settings, l.job.FlinkSettings)
	job := map[string]any{"statements": statements, "settings": settings, "side": side, "work": l.work}
	if err := json.NewEncoder(jvm.jobs).Encode(job); err != nil {
		return err
	}
	return poll(ctx, 100*time.Millisecond, extraLimit, func() error {
		done, err := filepath.Glob(filepath.Join(l.work, "checkpoints", "*", "chk-*", "_metadata"))
		if len(done) == 0 {
			return errors.Join(fmt.Errorf("no checkpoint is complete\n%s", tail(jvm.log)), err)
		}
		return nil
	})
}

func (e liveFlink) suspend() error { return suspendProcess(e.cmd.Process) }
func (e liveFlink) resume() error  { return resumeProcess(e.cmd.Process) }

// footprint leaves out the JVM's compilers, whose work would end after a longer warm-up.
func (e liveFlink) footprint(context.Context) (footprint, error) {
	f, err := footprintOf(e.child)
	if err != nil {
		return f, err
	}
	f.compiling, err = compilerTime(e.cmd.Process.Pid)
	f.cpu -= f.compiling
	return f, err
}

func (e liveFlink) end(context.Context) error { return errors.Join(e.kill(), e.jobs.Close()) }
