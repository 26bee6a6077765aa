package main

import (
	"context"
	"fmt"

	"github.com/tridentd/tridentd/bench/internal/everyday"
)

// everydayWindows runs hop-day and hop by turns. A drain would mostly measure the 1,440 windows that it closes.
func everydayWindows(ctx context.Context, b *bench) error {
	const scenario = "everyday-windows"
	jobs, err := everydayJobs("hop-day,hop")
	if err != nil {
		return err
	}
	if err := b.prepareEveryday(ctx); err != nil {
		return err
	}
	b.say("\n%s", scenario)
	in := everyday.Standard()
	in.Orders = b.records
	in.PerSecond = b.everyday.perSecond
	var trials []*trial
	var entrants []entrant
	for _, job := range jobs {
		t := &trial{bench: b, job: job, input: job.WithClosing(in)}
		if t.want, err = b.modelled(ctx, job, t.input); err != nil {
			return err
		}
		trials = append(trials, t)
		entrants = append(entrants, entrant{job.Name, b.nexmark.tridentd})
	}
	err = b.byTurns(ctx, len(trials), func(i, round int) error {
		r, err := trials[i].run(ctx, entrants[i])
		if err != nil {
			return fmt.Errorf("%s: %w", entrants[i].name, err)
		}
		r.Scenario = scenario
		r.Program = entrants[i].name
		r.Round = round
		b.keep(r)
		return nil
	})
	b.compareCPU(scenario, entrants)
	for _, t := range trials {
		b.figure(scenario, "rows of "+t.job.Name, float64(t.want.Rows), "rows")
	}
	return err
}
