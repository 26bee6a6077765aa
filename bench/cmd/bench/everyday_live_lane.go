package main

import (
	"context"
	"errors"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"time"

	"github.com/tridentd/tridentd/bench/internal/everyday"
	"github.com/tridentd/tridentd/internal/base/delay"
)

// lane is one engine of a liveTrial, with its topics and its measurements.
type lane struct {
	*liveTrial
	entrant
	work, output string
	removeTopics func() error
	feed         *feed
	engine       liveEngine

	samples []Run
	delays  map[string][]float64 // in milliseconds, by the name of their figure
}

// newLane creates the topics, sends the customers and the first order, and starts the engine. The caller calls end.
func (t *liveTrial) newLane(ctx context.Context, c entrant) (_ *lane, err error) {
	l := &lane{liveTrial: t, entrant: c, delays: map[string][]float64{}}
	if l.output, l.removeTopics, err = t.liveTopic(ctx, "everyday", everyday.Partitions); err != nil {
		return nil, err
	}
	l.work = filepath.Join(t.dir, l.output)
	l.feed = newFeed(t.kafka.address, l.output+"-", t.input)
	if err := l.begin(ctx); err != nil {
		return nil, errors.Join(err, l.end(ctx))
	}
	return l, nil
}

func (l *lane) begin(ctx context.Context) error {
	if err := os.MkdirAll(l.work, 0o755); err != nil {
		return err
	}
	if err := everyday.CreateTopics(ctx, l.feed.broker, l.feed.prefix); err != nil {
		return err
	}
	if err := l.feed.send(ctx, 1); err != nil {
		return err
	}
	if l.binary == "" {
		return l.startLiveFlink(ctx)
	}
	return l.startLiveTridentd(ctx)
}

// turn feeds the engine for one round, and measures it meanwhile.
func (l *lane) turn(ctx context.Context, round int) error {
	if err := errors.Join(l.waitQuiet(ctx), l.engine.resume()); err != nil {
		return err
	}
	if l.probe != nil {
		l.feed.startTiming()
	}
	fed := make(chan error, 1)
	go func() { fed <- l.feed.sendPaced(ctx, l.ordersOfTurn(), l.rate) }()
	err := l.measure(ctx, round)
	if err := errors.Join(err, <-fed, l.engine.suspend()); err != nil {
		return fmt.Errorf("%s: %w", l.name, err)
	}
	return nil
}

// measure takes the CPU time before the delay, because a probe is a reader, and adds to the broker's work.
func (l *lane) measure(ctx context.Context, round int) error {
	if err := delay.Sleep(ctx, leadIn); err != nil {
		return err
	}
	r, err := l.sample(ctx)
	if err != nil {
		return err
	}
	r.Program = l.name
	r.Round = round
	l.samples = append(l.samples, r)
	l.say("%-16s round %d: %.2f %% of a core, and %.1f %% in the broker; others took %.0f %% of the machine",
		l.name, round, 100*r.CPU/r.Seconds, 100*r.Servers/r.Seconds, 100*r.Other)
	if l.probe == nil {
		return nil
	}
	return l.probe(ctx, l)
}

// reading is what has been used and sent until some time.
type reading struct {
	usage  // own includes this process, which is the producer
	engine footprint
	orders int64
	at     time.Time
}

func (l *lane) read(ctx context.Context) (r reading, err error) {
	if r.usage, err = l.usage(os.Getpid()); err != nil {
		return r, err
	}
	r.engine, err = l.engine.footprint(ctx)
	r.own += r.engine.cpu + r.engine.compiling
	r.orders = l.feed.sent()
	r.at = time.Now()
	return r, err
}

func (l *lane) sample(ctx context.Context) (Run, error) {
	before, err := l.read(ctx)
	if err != nil {
		return Run{}, err
	}
	if err := delay.Sleep(ctx, l.measuring); err != nil {
		return Run{}, err
	}
	after, err := l.read(ctx)
	if err != nil {
		return Run{}, err
	}
	seconds := after.at.Sub(before.at).Seconds()
	orders := max(after.orders-before.orders, 1) // the report divides by it
	return Run{
		Records: orders, Seconds: seconds, Wall: seconds, Rate: float64(orders) / seconds,
		CPU: (after.engine.cpu - before.engine.cpu).Seconds(), Servers: (after.servers - before.servers).Seconds(),
		Other: others(before.usage, after.usage), PeakMemory: after.engine.peakMemory,
		Batches: after.engine.batches - before.engine.batches,
	}, nil
}

// finish sends the records that close the windows, and waits until the output has the model's rows.
func (l *lane) finish(ctx context.Context) error {
	if err := errors.Join(l.engine.resume(), l.feed.send(ctx, math.MaxInt64)); err != nil {
		return err
	}
	if l.job.IsView {
		return l.checkView(ctx)
	}
	return poll(ctx, 500*time.Millisecond, extraLimit, func() error { return l.check(ctx, l.entrant, l.output) })
}

// end stops the engine, and removes its files and topics.
func (l *lane) end(ctx context.Context) (err error) {
	l.feed.stop()
	if l.engine != nil {
		err = l.engine.end(ctx)
	}
	if l.keepRuns {
		l.say("keeping %s and topic %s", l.work, l.output)
		return err
	}
	return errors.Join(err, l.removeTopics(), os.RemoveAll(l.work))
}
