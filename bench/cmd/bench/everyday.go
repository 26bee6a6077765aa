package main

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/tridentd/tridentd/bench/internal/everyday"
)

// everydayFlags are the settings of the everyday scenarios.
type everydayFlags struct {
	jobs      string
	perSecond int64
	limits    everyday.Limits
	olderGo   string
	live      liveFlags
}

func (f *everydayFlags) register(fs *flag.FlagSet) {
	fs.StringVar(&f.jobs, "jobs", "",
		"everyday*: the jobs to run, such as hourly,unpaid (default: see bench/everyday/README.md)")
	fs.Int64Var(&f.perSecond, "per-second", everyday.Standard().PerSecond,
		"everyday*: orders in a second of event time")
	fs.Int64Var(&f.limits.Batch, "batch", 0,
		"everyday*: the most records of a topic in a batch of tridentd (default: adaptive)")
	fs.Int64Var(&f.limits.MemoryMiB, "memory", 0, "everyday*: tridentd's memory limit in MiB (default: its own)")
	fs.DurationVar(&f.limits.Interval, "interval", 0,
		"everyday*: tridentd's batch.interval (default: none); everyday-live-flink: also Flink's (default: 1s)")
	fs.StringVar(&f.olderGo, "older-go", "", "everyday*: an older build of bench/everyday/hourly to compare with")
	f.live.register(fs)
}

// prepareEveryday checks the flags, builds the programs and starts the broker.
func (b *bench) prepareEveryday(ctx context.Context) error {
	f := b.everyday
	if f.perSecond < 1 || f.limits.Batch < 0 || f.limits.MemoryMiB < 0 || f.limits.Interval < 0 {
		return errors.New("-per-second must be at least 1, and -batch, -memory and -interval must not be negative")
	}
	if err := b.compile(ctx, "everyday/gen", b.bin("gen")); err != nil {
		return err
	}
	return b.prepareCluster(ctx)
}

// drainedJobs are the jobs that run on a backlog by default.
const drainedJobs = "route,enrich,hourly,hourly-go,unpaid,sessions,buyers,velocity,hop"

// everydayScenario is a way to run the jobs of bench/everyday.
type everydayScenario struct {
	name        string
	defaultJobs string
	afterLive   bool // half of the orders come first, in small batches, and are not measured
	withFlink   bool
}

var (
	everydayPlain   = everydayScenario{name: "everyday", defaultJobs: drainedJobs}
	everydayBacklog = everydayScenario{name: "everyday-backlog", defaultJobs: "hourly", afterLive: true}
	everydayFlink   = everydayScenario{name: "everyday-flink", defaultJobs: drainedJobs, withFlink: true}
)

// everydayJobs returns the jobs in a list such as "hourly,unpaid".
func everydayJobs(list string) ([]everyday.Job, error) {
	var jobs []everyday.Job
	for name := range strings.SplitSeq(list, ",") {
		job, err := everyday.Find(name)
		if err != nil {
			return nil, fmt.Errorf("-jobs: %w", err)
		}
		jobs = append(jobs, job)
	}
	return jobs, nil
}

// run measures each job. A failure does not stop the other jobs.
func (s everydayScenario) run(ctx context.Context, b *bench) (failed error) {
	if s.afterLive && b.records < 2 {
		return errors.New("-n must be at least 2")
	}
	jobs, err := everydayJobs(cmp.Or(b.everyday.jobs, s.defaultJobs))
	if err != nil {
		return err
	}
	if slices.ContainsFunc(jobs, func(j everyday.Job) bool { return j.IsView }) {
		return fmt.Errorf("-jobs: a view runs only in %s", everydayLive.name)
	}
	if err := b.prepareEveryday(ctx); err != nil {
		return err
	}
	for _, job := range jobs {
		if err := s.compare(ctx, b, job); err != nil {
			failed = errors.Join(failed, fmt.Errorf("%s: %w", job.Name, err))
		}
		if err := errors.Join(ctx.Err(), b.save()); err != nil {
			return errors.Join(failed, err)
		}
	}
	return failed
}

// entrant is an engine that runs an everyday job.
type entrant struct {
	name   string
	binary string // empty for Flink
}

// entrants returns the engines for a job. This build is the first.
func (b *bench) entrants(ctx context.Context, job everyday.Job, withFlink bool) ([]entrant, error) {
	names, binaries := b.builds()
	var all []entrant
	if job.InGo {
		all = append(all, entrant{names[0], b.bin("hourly")})
		if b.everyday.olderGo != "" {
			all = append(all, entrant{"the older build", b.everyday.olderGo})
		}
		return all, b.compile(ctx, "everyday/hourly", b.bin("hourly"))
	}
	for i, name := range names {
		all = append(all, entrant{name, binaries[i]})
	}
	if withFlink && !job.IsView {
		all = append(all, entrant{name: engineFlink})
	}
	return all, nil
}

// compare runs a job in each engine by turns, checks every output, and reports the runs that were right.
func (s everydayScenario) compare(ctx context.Context, b *bench, job everyday.Job) error {
	scenario := s.name + ": " + job.Name
	b.say("\n%s", scenario)
	entrants, err := b.entrants(ctx, job, s.withFlink)
	if err != nil {
		return err
	}
	t := &trial{bench: b, job: job, input: everyday.Standard()}
	t.input.Orders = b.records
	t.input.PerSecond = b.everyday.perSecond
	if s.afterLive {
		t.live, t.input = t.input.Halves()
	}
	if t.want, err = b.modelled(ctx, job, t.input); err != nil {
		return err
	}
	err = b.byTurns(ctx, len(entrants), func(i, round int) error {
		c := entrants[i]
		r, err := t.run(ctx, c)
		if err != nil {
			return fmt.Errorf("%s: %w", c.name, err)
		}
		r.Scenario = scenario
		r.Program = c.name
		r.Round = round
		b.keep(r)
		return nil
	})
	b.compareCPU(scenario, entrants)
	b.figure(scenario, "rows of the result", float64(t.want.Rows), "rows")
	return err
}

// compareCPU adds the rows of a scenario to the report, and the ratios of the first entrant's CPU time to the others'.
func (b *bench) compareCPU(scenario string, entrants []entrant) {
	var programs []*program
	for _, c := range entrants {
		programs = append(programs, &program{name: c.name})
	}
	for _, row := range b.finish(scenario, programs) {
		if row.Program != entrants[0].name && row.CPURatio > 0 {
			b.figure(scenario, "CPU of "+entrants[0].name+" against "+row.Program, 1/row.CPURatio, "times")
		}
	}
}

// trial makes the runs of one job on one input.
type trial struct {
	*bench
	job   everyday.Job
	live  everyday.Input // what input continues, if anything
	input everyday.Input
	want  everyday.Checksum
	ours  *everyday.Output // of the first run of any build of tridentd
}

// run runs the job with a new directory and a new topic for its output, and checks that output.
func (t *trial) run(ctx context.Context, c entrant) (_ Run, err error) {
	output, remove, err := t.liveTopic(ctx, "everyday", everyday.Partitions)
	if err != nil {
		return Run{}, err
	}
	work, err := os.MkdirTemp(t.dir, "run-"+t.job.Name+"-")
	if err != nil {
		return Run{}, errors.Join(err, remove())
	}
	if t.keepRuns {
		t.say("keeping %s and topic %s", work, output)
	} else {
		defer func() { err = errors.Join(err, remove(), os.RemoveAll(work)) }()
	}
	var used NexmarkRun
	if c.binary == "" {
		err = t.inFlink(ctx, &used, work, output)
	} else {
		err = t.inTridentd(ctx, &used, c.binary, work, output)
	}
	if err != nil {
		return Run{}, err
	}
	r := Run{
		Records: t.input.Orders, Seconds: used.Wall, Wall: used.Wall, Rate: float64(t.input.Orders) / used.Wall,
		CPU: used.CPU, Servers: used.Servers, Other: used.Other, PeakMemory: used.PeakMemory,
	}
	return r, t.check(ctx, c, output)
}

// check requires the model's rows in a topic. All runs of tridentd must also have written the same bytes.
func (t *trial) check(ctx context.Context, c entrant, topic string) error {
	ctx, cancel := context.WithTimeout(ctx, runLimit)
	defer cancel()
	got, err := everyday.ReadOutput(ctx, t.kafka.address, topic)
	if err != nil {
		return err
	}
	if err := got.Check(t.want); err != nil || c.binary == "" {
		return err
	}
	if t.ours == nil {
		t.ours = &got
	}
	if got != *t.ours {
		return errors.New("the rows are right, but their bytes differ from those of the first run")
	}
	return nil
}
