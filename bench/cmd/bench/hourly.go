package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
)

// hourly runs the job of bench/hourly. It compares the CPU time of SQL with that of YAML, and the savepoint after all
// orders with that after three tenths of them.
func hourly(ctx context.Context, b *bench) (err error) {
	const scenario = "hourly"
	if err := b.buildDaemon(ctx); err != nil {
		return err
	}
	dir := filepath.Join(b.dir, scenario)
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	part, err := newHourlyInput(filepath.Join(dir, "part"), b.records*3/10)
	if err != nil {
		return err
	}
	whole, err := newHourlyInput(filepath.Join(dir, "whole"), b.records)
	if err != nil {
		return err
	}
	inSQL := &hourlyJob{name: "SQL", file: "hourly.sql", input: whole}
	inYAML := &hourlyJob{name: "YAML", file: "hourly.yaml", input: whole}
	shorter := &hourlyJob{name: "SQL, 30% of the orders", file: "hourly.sql", input: part}
	jobs := []*hourlyJob{inSQL, inYAML, shorter}
	var costs, growths []float64
	for round := range b.rounds {
		for i := range jobs {
			j := jobs[(i+round)%len(jobs)]
			if err := j.run(ctx, b, filepath.Join(dir, "run")); err != nil {
				return fmt.Errorf("%s: %w", j.name, err)
			}
			b.say("%-22s round %d: %.2f s of CPU, savepoint of %.2f MB", j.name, round+1, j.cpu[round], j.saved[round])
		}
		costs = append(costs, inSQL.cpu[round]/inYAML.cpu[round])
		growths = append(growths, inSQL.saved[round]/shorter.saved[round])
	}
	for _, j := range jobs {
		b.figure(scenario, j.name+": CPU", median(j.cpu), "s")
		b.figure(scenario, j.name+": savepoint", median(j.saved), "MB")
	}
	b.atMost(scenario+": CPU of SQL against YAML", median(costs), 1.2, "times", inSQL.disturbed || inYAML.disturbed)
	b.atMost(scenario+": savepoint against that after 30% of the orders", median(growths), 1.5, "times", false)
	return nil
}

// hourlyJob is a pipeline with its input, and the measurements of its runs.
type hourlyJob struct {
	name, file string
	input      *hourlyInput

	cpu       []float64 // in seconds
	saved     []float64 // the size of the savepoint, in MB
	disturbed bool
}

// run processes the input with a new store in dir, creates a savepoint, and checks the output.
func (j *hourlyJob) run(ctx context.Context, b *bench, dir string) error {
	if err := errors.Join(os.RemoveAll(dir), b.waitQuiet(ctx)); err != nil {
		return err
	}
	output := filepath.Join(dir, "output")
	tridentd := func(args ...string) (*os.ProcessState, error) {
		args = append(args, filepath.Join(b.root, "bench", "hourly", j.file), "--data", filepath.Join(dir, "data"))
		cmd := exec.CommandContext(ctx, b.nexmark.tridentd, args...)
		cmd.Env = append(defaultGC(), "INPUT="+j.input.dir, "OUTPUT="+output)
		if out, err := cmd.CombinedOutput(); err != nil {
			return nil, fmt.Errorf("%s: %w\n%s", args[0], err, out)
		}
		return cmd.ProcessState, nil
	}
	var used NexmarkRun
	err := b.timed(&used, func() error {
		process, err := tridentd("run", "--until", "caught-up", "--listen", "off")
		if err == nil {
			used.account(process)
		}
		return err
	})
	if err != nil {
		return err
	}
	savepoints := filepath.Join(dir, "savepoints")
	if _, err := tridentd("savepoint", "create", "--place", savepoints); err != nil {
		return err
	}
	saved, err := size(savepoints)
	if err != nil {
		return err
	}
	j.cpu = append(j.cpu, used.CPU)
	j.saved = append(j.saved, float64(saved)/1e6)
	j.disturbed = j.disturbed || used.Other > quietShare
	return j.check(output)
}

// check requires the files in dir to have each of the generator's sums once.
func (j *hourlyJob) check(dir string) error {
	files, err := filepath.Glob(filepath.Join(dir, "*.jsonl"))
	if err != nil {
		return err
	}
	missing := maps.Clone(j.input.cents)
	for _, file := range files {
		text, err := os.ReadFile(file)
		if err != nil {
			return err
		}
		for line := range bytes.Lines(text) {
			var row struct {
				regionHour
				Cents json.Number `json:"cents"`
			}
			if err := json.Unmarshal(line, &row); err != nil {
				return err
			}
			if want, ok := missing[row.regionHour]; !ok || row.Cents.String() != fmt.Sprint(want) {
				return fmt.Errorf("the output has a wrong or repeated row: %s", line)
			}
			delete(missing, row.regionHour)
		}
	}
	if len(missing) > 0 {
		return fmt.Errorf("the output lacks %d of %d rows", len(missing), len(j.input.cents))
	}
	return nil
}
