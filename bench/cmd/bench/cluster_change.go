package main

import (
	"context"
	"errors"
	"fmt"
	"strings"
)

// These scenarios measure what two workers spend on a change while batches wait, next to a view with -keys rows.

const (
	smallView = "CREATE MATERIALIZED VIEW added AS SELECT count(*) AS n FROM probes;"
	// fewRowsView reads all keys.
	fewRowsView = "CREATE MATERIALIZED VIEW added AS SELECT total % 10 AS digit, count(*) AS n FROM totals GROUP BY 1;"
)

// changeCosts has the cost of each named step, by round.
type changeCosts struct {
	*bench
	scenario string
	names    []string
	rounds   map[string][]changeCost
}

func (b *bench) newChangeCosts(scenario string) *changeCosts {
	b.say("\n%s: %d keys, 2 workers", scenario, b.keys)
	return &changeCosts{bench: b, scenario: scenario, rounds: map[string][]changeCost{}}
}

func (c *changeCosts) add(name string, used changeCost) {
	c.say("%-46s CPU %.2f s, %.2f MB to Kafka, %.1f s", name, used.total(), used.megabytes, secondsOf(used))
	if c.rounds[name] == nil {
		c.names = append(c.names, name)
	}
	c.rounds[name] = append(c.rounds[name], used)
}

// addRollout adds both parts of a rollout with an edit.
func (c *changeCosts) addRollout(name string, used rolloutCost) {
	c.add(name, used.waiting)
	c.add(name+", then the base's copy", used.copying)
}

func (c *changeCosts) median(name string, of func(changeCost) float64) float64 {
	var all []float64
	for _, used := range c.rounds[name] {
		all = append(all, of(used))
	}
	return median(all)
}

func cpuOf(c changeCost) float64       { return c.total() }
func megabytesOf(c changeCost) float64 { return c.megabytes }
func secondsOf(c changeCost) float64   { return c.ended.Sub(c.began).Seconds() }

// figures reports the medians of all steps.
func (c *changeCosts) figures() {
	for _, name := range c.names {
		c.figure(c.scenario, name+": CPU", c.median(name, cpuOf), "s")
		c.figure(c.scenario, name+": to Kafka", c.median(name, megabytesOf), "MB")
		c.figure(c.scenario, name+": time", c.median(name, secondsOf), "s")
	}
}

// compare reports the ratios of two steps' CPU time and bytes as goals.
func (c *changeCosts) compare(name, against string, limit float64) {
	disturbed := false
	for round := range c.rounds[name] {
		disturbed = disturbed || c.rounds[name][round].disturbed || c.rounds[against][round].disturbed
	}
	goal := fmt.Sprintf("%s: %s against %s", c.scenario, name, against)
	c.atMost(goal+", CPU", c.median(name, cpuOf)/c.median(against, cpuOf), limit, "times", disturbed)
	c.atMost(goal+", bytes", c.median(name, megabytesOf)/c.median(against, megabytesOf), limit, "times", disturbed)
}

// clusterEdit compares adding and removing a view of one row with a rollout that changes nothing.
func clusterEdit(ctx context.Context, b *bench) error {
	if err := b.prepareCluster(ctx); err != nil {
		return err
	}
	const unedited, adding, removing = "no edit", "adding a view", "removing it"
	costs := b.newChangeCosts("cluster, edit")
	for range b.rounds {
		err := b.withRestored(ctx, b.nexmark.tridentd, clusterSlots, func(c *changingCluster, _ changeCost) error {
			used, err := c.rollOut(ctx, "")
			if err != nil {
				return err
			}
			costs.add(unedited, used.waiting)
			if used, err = c.rollOut(ctx, smallView); err != nil {
				return err
			}
			costs.addRollout(adding, used)
			if err := c.expect(ctx, "SELECT n FROM added", "1\n"); err != nil {
				return err
			}
			if used, err = c.rollOut(ctx, ""); err != nil {
				return err
			}
			costs.addRollout(removing, used)
			return nil
		})
		if err != nil {
			return err
		}
	}
	costs.figures()
	costs.compare(adding, unedited, 1.5)
	costs.compare(removing, unedited, 1.5)
	return nil
}

// clusterFill measures adding a view that reads all keys and has few rows. The binaries take turns.
func clusterFill(ctx context.Context, b *bench) error {
	if err := b.prepareCluster(ctx); err != nil {
		return err
	}
	var want strings.Builder
	for digit := range min(b.keys, 10) {
		fmt.Fprintf(&want, "%d,%d\n", digit, (b.keys-digit+9)/10)
	}
	costs := b.newChangeCosts("cluster, fill")
	names, binaries := b.builds()
	for round := range b.rounds {
		for i := range binaries {
			i = (i + round) % len(binaries)
			err := b.withRestored(ctx, binaries[i], clusterSlots, func(c *changingCluster, _ changeCost) error {
				used, err := c.rollOut(ctx, fewRowsView)
				if err != nil {
					return err
				}
				costs.addRollout(names[i], used)
				return c.expect(ctx, "SELECT digit, n FROM added ORDER BY 1", want.String())
			})
			if err != nil {
				return fmt.Errorf("%s: %w", names[i], err)
			}
		}
	}
	costs.figures()
	if len(names) > 1 {
		costs.compare(names[0], names[1], 0.5)
	}
	return nil
}

// clusterRestore compares distributing a restored savepoint to 24 slots and to 6.
func clusterRestore(ctx context.Context, b *bench) error {
	if err := b.prepareCluster(ctx); err != nil {
		return err
	}
	costs := b.newChangeCosts("cluster, restore")
	measure := func(slots int) error {
		return b.withRestored(ctx, b.nexmark.tridentd, slots, func(_ *changingCluster, used changeCost) error {
			costs.add(fmt.Sprint(slots, " slots"), used)
			return nil
		})
	}
	for range b.rounds {
		if err := errors.Join(measure(6), measure(24)); err != nil {
			return err
		}
	}
	costs.figures()
	costs.compare("24 slots", "6 slots", 1.3)
	return nil
}
