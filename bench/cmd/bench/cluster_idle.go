package main

import (
	"context"
	"errors"
	"fmt"
	"time"
)

// idleWarmUp lets the workers finish what follows their start, such as releasing the slots that have moved.
const idleWarmUp = 5 * time.Second

// clusterIdle measures the CPU time of three workers whose source is empty. The binaries take turns.
func clusterIdle(ctx context.Context, b *bench) error {
	if err := b.prepareCluster(ctx); err != nil {
		return err
	}
	const scenario = "cluster, idle"
	b.say("\n%s: 3 workers and %d slots, for %d s", scenario, clusterSlots, b.seconds)
	names, binaries := b.builds()
	percents, disturbed := make([][]float64, len(binaries)), false
	for round := range b.rounds {
		for i := range binaries {
			i = (i + round) % len(binaries)
			used, err := b.idle(ctx, binaries[i])
			if err != nil {
				return fmt.Errorf("%s: %w", names[i], err)
			}
			percent := 100 * used.total() / float64(b.seconds)
			b.say("%-16s round %d: %.2f %% of a core in the workers, and %.2f %% in the broker",
				names[i], round+1, percent, 100*used.broker/float64(b.seconds))
			percents[i] = append(percents[i], percent)
			disturbed = disturbed || used.disturbed
		}
	}
	for i := range binaries {
		b.figure(scenario, names[i]+": CPU of the 3 workers", median(percents[i]), "% of a core")
	}
	if len(binaries) == 1 {
		return nil
	}
	if median(percents[1]) == 0 {
		return fmt.Errorf("the older build has used less than %s of CPU time; raise -seconds", tick)
	}
	b.atMost(scenario+": CPU against the older build", median(percents[0])/median(percents[1]), 0.3, "times", disturbed)
	return nil
}

// idle starts a cluster on an empty topic, and measures it for -seconds. It must be ready before and after.
func (b *bench) idle(ctx context.Context, binary string) (_ cost, err error) {
	c, err := b.newCrew()
	if err != nil {
		return cost{}, err
	}
	defer func() { err = errors.Join(err, c.end(ctx)) }()
	topic := c.name + "-in"
	if err := b.createTopic(ctx, topic); err != nil {
		return cost{}, err
	}
	c.binary = binary
	if err := c.launch(ctx, "idle", plainJob(b.kafka.address, topic), 3); err != nil {
		return cost{}, err
	}
	wait := func(d time.Duration) error {
		select {
		case <-time.After(d):
			return nil
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	if err := errors.Join(wait(idleWarmUp), b.waitQuiet(ctx)); err != nil {
		return cost{}, err
	}
	used, err := b.costOf(c.workers, func() error { return wait(time.Duration(b.seconds) * time.Second) })
	if err != nil {
		return used, err
	}
	return used, c.ready(ctx)
}
