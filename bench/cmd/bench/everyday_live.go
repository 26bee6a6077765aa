package main

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/tridentd/tridentd/bench/internal/everyday"
)

// liveFlags are the settings of the scenarios with live input.
type liveFlags struct {
	rates         string
	warmUp, probe time.Duration
	workers       int
}

func (f *liveFlags) register(fs *flag.FlagSet) {
	fs.StringVar(&f.rates, "rates", "200,2000,20000", "everyday-live*: orders in a second")
	fs.DurationVar(&f.warmUp, "warm-up", time.Minute, "everyday-live*: how long each job runs before its first round")
	fs.DurationVar(&f.probe, "probe", 5*time.Second,
		"everyday-live*: how long each round measures the delay of route and view")
	fs.IntVar(&f.workers, "workers", 1, "everyday-live*: processes of tridentd; several form a cluster")
}

func parseRates(list string) (rates []int, _ error) {
	for text := range strings.SplitSeq(list, ",") {
		rate, err := strconv.Atoi(text)
		if err != nil || rate < 1 {
			return nil, fmt.Errorf("-rates: %q is not a positive integer", text)
		}
		rates = append(rates, rate)
	}
	return rates, nil
}

// liveScenario is a way to run the jobs of bench/everyday on live input.
type liveScenario struct {
	name        string
	defaultJobs string
	withFlink   bool
}

var (
	everydayLive      = liveScenario{name: "everyday-live", defaultJobs: "route,hourly,hourly-go,hop,view"}
	everydayLiveFlink = liveScenario{name: "everyday-live-flink", defaultJobs: "route,hourly,hop", withFlink: true}
)

// run measures each job at each rate. A failure does not stop the others.
func (s liveScenario) run(ctx context.Context, b *bench) (failed error) {
	f := b.everyday.live
	jobs, jobsErr := everydayJobs(cmp.Or(b.everyday.jobs, s.defaultJobs))
	rates, ratesErr := parseRates(f.rates)
	if err := errors.Join(jobsErr, ratesErr); err != nil {
		return err
	}
	if f.warmUp < 0 || f.probe <= 0 {
		return errors.New("-warm-up must not be negative, and -probe must be positive")
	}
	if f.workers < 1 || clusterSlots%f.workers != 0 {
		return fmt.Errorf("-workers must divide the %d slots", clusterSlots)
	}
	if f.workers > 1 && slices.ContainsFunc(jobs, func(j everyday.Job) bool { return j.InGo }) {
		return errors.New("-workers needs -jobs without hourly-go")
	}
	if err := b.prepareEveryday(ctx); err != nil {
		return err
	}
	for _, job := range jobs {
		for _, rate := range rates {
			scenario := fmt.Sprintf("%s: %s at %d/s", s.name, job.Name, rate)
			if err := newLiveTrial(b, job, rate).compare(ctx, scenario, s.withFlink); err != nil {
				failed = errors.Join(failed, fmt.Errorf("%s at %d/s: %w", job.Name, rate, err))
			}
			if err := errors.Join(ctx.Err(), b.save()); err != nil {
				return errors.Join(failed, err)
			}
		}
	}
	return failed
}

// leadIn is the unmeasured beginning of a turn, in which an engine adapts to its input again.
const leadIn = 2 * time.Second

// liveTrial measures one job at one rate. Each engine runs once, with its own topics, and gets input only in its turns.
type liveTrial struct {
	trial
	rate int
	// A turn is leadIn, the measurement of the CPU time, and then that of the delay, if the job has a probe.
	measuring, probing time.Duration
	probe              probe
}

func newLiveTrial(b *bench, job everyday.Job, rate int) *liveTrial {
	t := &liveTrial{trial: trial{bench: b, job: job}, rate: rate, probe: probes[job.Name]}
	t.measuring = time.Duration(b.seconds) * time.Second
	if t.probe != nil {
		t.probing = b.everyday.live.probe
	}
	in := everyday.Standard()
	in.PerSecond = int64(rate)
	in.Orders = 1 + t.ordersIn(b.everyday.live.warmUp) + int64(b.rounds)*t.ordersOfTurn()
	t.input = job.WithClosing(in)
	return t
}

func (t *liveTrial) ordersIn(d time.Duration) int64 { return int64(d.Seconds() * float64(t.rate)) }
func (t *liveTrial) ordersOfTurn() int64            { return t.ordersIn(leadIn + t.measuring + t.probing) }

// compare runs the job in all engines. It reports nothing unless all their results are right.
func (t *liveTrial) compare(ctx context.Context, scenario string, withFlink bool) (err error) {
	t.say("\n%s", scenario)
	entrants, err := t.entrants(ctx, t.job, withFlink)
	if err != nil {
		return err
	}
	if t.want, err = t.modelled(ctx, t.job, t.input); err != nil {
		return err
	}
	var lanes []*lane
	defer func() {
		for _, l := range slices.Backward(lanes) {
			err = errors.Join(err, l.end(ctx))
		}
	}()
	for _, c := range entrants {
		l, err := t.newLane(ctx, c)
		if err != nil {
			return fmt.Errorf("%s: %w", c.name, err)
		}
		lanes = append(lanes, l)
	}
	if err := t.warmUp(ctx, lanes); err != nil {
		return err
	}
	if err := t.byTurns(ctx, len(lanes), func(i, round int) error { return lanes[i].turn(ctx, round) }); err != nil {
		return err
	}
	for _, l := range lanes {
		if err := l.finish(ctx); err != nil {
			return fmt.Errorf("%s: %w", l.name, err)
		}
	}
	for _, l := range lanes {
		l.summarize(scenario, lanes[0])
	}
	t.compareCPU(scenario, entrants)
	t.figure(scenario, "rows of the result", float64(t.want.Rows), "rows")
	return nil
}

// warmUp feeds all engines at once, and leaves them suspended.
func (t *liveTrial) warmUp(ctx context.Context, lanes []*lane) error {
	t.say("warming up for %s", t.everyday.live.warmUp)
	failures := make([]error, len(lanes))
	var feeders sync.WaitGroup
	for i, l := range lanes {
		feeders.Go(func() {
			err := l.feed.sendPaced(ctx, t.ordersIn(t.everyday.live.warmUp), t.rate)
			failures[i] = errors.Join(err, l.engine.suspend())
		})
	}
	feeders.Wait()
	return errors.Join(failures...)
}

// summarize adds the lane's runs and medians to the report, and compares its delays with those of the first lane.
func (l *lane) summarize(scenario string, first *lane) {
	var own, broker, batches []float64
	for _, r := range l.samples {
		r.Scenario = scenario
		l.report.Runs = append(l.report.Runs, r)
		own = append(own, 100*r.CPU/r.Seconds)
		broker = append(broker, 100*r.Servers/r.Seconds)
		batches = append(batches, float64(r.Batches)/r.Seconds)
	}
	l.figure(scenario, l.name+": CPU", median(own), "% of a core")
	l.figure(scenario, l.name+": CPU of the broker", median(broker), "% of a core")
	if l.binary != "" {
		l.figure(scenario, l.name+": batches", median(batches), "a second")
	}
	for _, name := range slices.Sorted(maps.Keys(l.delays)) {
		delay := median(l.delays[name])
		l.figure(scenario, l.name+": "+name, delay, "ms")
		if l != first {
			l.figure(scenario, name+" of "+first.name+" against "+l.name, median(first.delays[name])/delay, "times")
		}
	}
}
