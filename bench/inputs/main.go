// Command inputs measures the sources that read buckets and Iceberg tables, or take posts. README.md has the method.
package main

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"slices"
)

// bench is one run of the command.
type bench struct {
	ctx     context.Context
	dir     string
	records int
	rounds  int
}

var parts = map[string]func(*bench) error{
	"bucket": (*bench).bucket, "iceberg": (*bench).iceberg, "requests": (*bench).requests, "clients": (*bench).clients,
}

func main() {
	var b bench
	flag.IntVar(&b.records, "n", 4_000_000, "the number of records")
	flag.IntVar(&b.rounds, "rounds", 3, "the number of rounds, of which the median counts")
	flag.Parse()
	names := flag.Args()
	if len(names) == 0 {
		names = []string{"bucket", "iceberg", "requests", "clients"}
	}
	if err := b.run(names); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

func (b *bench) run(names []string) (err error) {
	var stop func()
	b.ctx, stop = signal.NotifyContext(context.Background(), os.Interrupt)
	defer stop()
	if b.dir, err = os.MkdirTemp("", "tridentd-inputs-"); err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(b.dir)) }()
	for _, name := range names {
		part := parts[name]
		if part == nil {
			return fmt.Errorf("there is no part %s", name)
		}
		if err := part(b); err != nil {
			return fmt.Errorf("%s: %w", name, err)
		}
	}
	return nil
}

// compare takes two measurements in each round, and prints those of the round with the median ratio.
func (b *bench) compare(name, unit string, subject, baseline func() (float64, error)) error {
	var rounds [][2]float64
	for range b.rounds {
		var round [2]float64
		for i, measure := range []func() (float64, error){subject, baseline} {
			var err error
			if round[i], err = measure(); err != nil {
				return err
			}
		}
		rounds = append(rounds, round)
	}
	ratio := func(round [2]float64) float64 { return round[0] / round[1] }
	slices.SortFunc(rounds, func(x, y [2]float64) int { return cmp.Compare(ratio(x), ratio(y)) })
	median := rounds[len(rounds)/2]
	fmt.Printf("%-18s %9.2f against %9.2f %s: ratio %.2f (%.2f to %.2f)\n",
		name, median[0], median[1], unit, ratio(median), ratio(rounds[0]), ratio(rounds[len(rounds)-1]))
	return nil
}
