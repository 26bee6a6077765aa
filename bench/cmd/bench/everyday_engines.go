package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"

	"github.com/tridentd/tridentd/bench/internal/everyday"
)

// liveBatch is the size of the batches that stand for live input.
const liveBatch = 100

// inTridentd runs the job in a build of tridentd, and records what it used for t.input.
func (t *trial) inTridentd(ctx context.Context, used *NexmarkRun, binary, work, output string) error {
	p := everydayProcess{binary: binary, work: work, output: output, limits: t.everyday.limits}
	var err error
	if t.live.Orders == 0 {
		p.prefix, err = t.orderTopics(ctx, t.input)
	} else {
		// The backlog must arrive after the live run, so these topics serve only one run. They go with its output.
		p.prefix = output + "-"
		err = t.runLive(ctx, p)
	}
	if err != nil {
		return err
	}
	if err := t.waitQuiet(ctx); err != nil {
		return err
	}
	var flags []string
	if t.input.Watermark == 0 {
		flags = []string{"--drain"}
	}
	return t.timed(used, func() error { return t.catchUp(ctx, used, p, flags...) })
}

// runLive sends the live input, processes it in small batches, and then sends the backlog.
func (t *trial) runLive(ctx context.Context, p everydayProcess) error {
	if err := t.sendOrders(ctx, t.live, p.prefix); err != nil {
		return err
	}
	p.limits.Batch = liveBatch
	var used NexmarkRun
	if err := t.catchUp(ctx, &used, p); err != nil {
		return err
	}
	t.say("%d orders in batches of %d: CPU %.2f s", t.live.Orders, liveBatch, used.CPU)
	return t.sendOrders(ctx, t.input, p.prefix)
}

// everydayProcess holds the parameters of a process of tridentd.
type everydayProcess struct {
	binary, work   string
	prefix, output string // of the topics
	limits         everyday.Limits
}

// define returns the arguments of the command run, and the variables, that make a process run the job. The pipeline is
// named after its output, so each run has its own consumer group.
func (t *trial) define(p everydayProcess) (args, env []string, err error) {
	env = []string{"KAFKA_BROKERS=" + t.kafka.address, "TOPICS=" + p.prefix, "OUTPUT=" + p.output}
	if t.job.InGo {
		env = append(env, fmt.Sprint("MAX_RECORDS=", p.limits.MaxRecords()))
		env = append(env, fmt.Sprint("INTERVAL_MS=", p.limits.Interval.Milliseconds()))
		env = append(env, fmt.Sprint("MEMORY_MIB=", p.limits.MemoryMiB))
		return nil, env, nil
	}
	sql, err := t.job.SQL(p.limits)
	if err != nil {
		return nil, nil, err
	}
	file := filepath.Join(p.work, p.output+".sql")
	return []string{file}, env, os.WriteFile(file, sql, 0o644)
}

// catchUp runs a process until it has read its topics, and records what it used.
func (t *trial) catchUp(ctx context.Context, used *NexmarkRun, p everydayProcess, flags ...string) error {
	args := []string{"run", "--until", "caught-up", "--listen", "off", "--data", filepath.Join(p.work, "store")}
	file, env, err := t.define(p)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, runLimit)
	defer cancel()
	cmd := exec.CommandContext(ctx, p.binary, slices.Concat(args, file, flags)...)
	cmd.Env = append(defaultGC(), env...)
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("%w\n%s", errors.Join(err, ctx.Err()), out[max(len(out)-4000, 0):])
	}
	used.account(cmd.ProcessState)
	return nil
}

// inFlink runs the job in a new JVM, first on a few orders and then on all. It records what the second job used.
func (t *trial) inFlink(ctx context.Context, used *NexmarkRun, work, output string) (err error) {
	if err := t.startFlink(ctx); err != nil {
		return err
	}
	defer func() { err = errors.Join(err, t.stopFlink()) }()
	if t.input.Orders > warmUpEvents {
		if err := t.warmUpFlink(ctx, filepath.Join(work, "warm-up")); err != nil {
			return err
		}
	}
	return t.runInFlink(ctx, used, t.input, work, output)
}

func (t *trial) warmUpFlink(ctx context.Context, work string) error {
	output, remove, err := t.liveTopic(ctx, "warm-up", everyday.Partitions)
	if err != nil {
		return err
	}
	few := t.input
	few.Orders = warmUpEvents
	return errors.Join(t.runInFlink(ctx, new(NexmarkRun), few, work, output), remove())
}

func (t *trial) runInFlink(ctx context.Context, used *NexmarkRun, in everyday.Input, work, output string) error {
	prefix, err := t.orderTopics(ctx, in)
	if err != nil {
		return err
	}
	statements, err := t.job.FlinkSQL(t.kafka.address, prefix, output, everyday.Backlog)
	if err != nil {
		return err
	}
	side := filepath.Join(t.dir, "regions.jsonl")
	if err := errors.Join(writeRegions(side, in), t.waitQuiet(ctx)); err != nil {
		return err
	}
	job := map[string]any{"statements": statements, "settings": t.job.FlinkSettings, "side": side, "work": work}
	if err := t.timedInFlink(ctx, used, job); err != nil {
		return err
	}
	used.PeakMemory, err = peakMemory(t.jvm.cmd.Process.Pid)
	return err
}

// writeRegions writes the file in which Flink looks customers up.
func writeRegions(name string, in everyday.Input) error {
	f, err := os.Create(name)
	if err != nil {
		return err
	}
	w := bufio.NewWriter(f)
	for c := range in.AllCustomers() {
		fmt.Fprintf(w, `{"key":%q,"value":%q}`+"\n", c.ID, c.Region)
	}
	return errors.Join(w.Flush(), f.Close())
}
