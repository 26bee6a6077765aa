package everyday_test

import (
	"bytes"
	"testing"

	"github.com/tridentd/tridentd/bench/internal/everyday"
	"github.com/tridentd/tridentd/bench/internal/everyday/everydaytest"
	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/spec"
)

// checkSQL runs a job without the given part of its text, and compares its rows with the model's.
func checkSQL(t *testing.T, job everyday.Job, in everyday.Input, without string) error {
	return everydaytest.Check(t, job, in, func(broker string, l everyday.Limits) *engine.Pipeline {
		text, err := job.SQL(l)
		if err != nil {
			t.Fatal(err)
		}
		env := map[string]string{"KAFKA_BROKERS": broker, "TOPICS": everydaytest.Prefix, "OUTPUT": everydaytest.Output}
		file, err := spec.Parse("job.sql", bytes.ReplaceAll(text, []byte(without), nil), spec.Options{
			Env: func(name string) (string, bool) { return env[name], env[name] != "" },
		})
		if err != nil {
			t.Fatal(err)
		}
		return engine.FromSpec(file)
	})
}

func TestJobsHaveTheRowsOfTheModel(t *testing.T) {
	for _, job := range everyday.Jobs {
		if job.InGo {
			continue // it has a test in its own directory
		}
		if job.IsView {
			continue // the benchmark's own test reads it
		}
		in := everydaytest.Small()
		switch job.Name {
		case "velocity":
			in.Customers = 13 // so that they spend about as much as the threshold
		case "hop-day":
			in.Orders = 200
		}
		for ending, in := range map[string]everyday.Input{"drained": in, "closed": job.WithClosing(in)} {
			t.Run(job.Name+"/"+ending, func(t *testing.T) {
				t.Parallel()
				if err := checkSQL(t, job, in, ""); err != nil {
					t.Error(err)
				}
			})
		}
	}
}

// Without its deduplication, the job writes the right number of rows, but some sums are too large.
func TestTheCheckFindsCountedDuplicates(t *testing.T) {
	job, err := everyday.Find("hourly")
	if err != nil {
		t.Fatal(err)
	}
	if checkSQL(t, job, everydaytest.Small(), ",\n        dedup.by = 'id', dedup.ttl = '1h'") == nil {
		t.Error("the check passed")
	}
}
