// Package everydaytest runs the everyday jobs in tests, with an in-process broker.
package everydaytest

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kfake"

	"github.com/tridentd/tridentd/bench/internal/everyday"
	"github.com/tridentd/tridentd/engine"
)

// The topics that a pipeline must use.
const (
	Prefix = "in-"
	Output = "out"
)

// Small returns an input of 100 minutes, in which ids expire, and some products pass the threshold of hop.
func Small() everyday.Input {
	return everyday.Input{Orders: 6000, PerSecond: 1, Customers: 500, Products: 8, Recent: 8, Seed: 1}
}

// Check runs a pipeline on half of an input in small batches, and after a restart on the rest as a backlog. It ends
// with a drain, unless the input has a Watermark. It returns the result of comparing the output with the job's model.
// Any other failure ends the test.
func Check(
	t *testing.T, job everyday.Job, in everyday.Input, build func(broker string, l everyday.Limits) *engine.Pipeline,
) error {
	t.Helper()
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	ctx := t.Context()
	cluster, err := kfake.NewCluster(kfake.NumBrokers(1), kfake.SeedTopics(everyday.Partitions, Output))
	must(err)
	defer cluster.Close()
	broker := cluster.ListenAddrs()[0]
	must(everyday.CreateTopics(ctx, broker, Prefix))

	live, backlog := in.Halves()
	options := engine.Options{DataDir: t.TempDir(), UntilCaughtUp: true}
	must(everyday.Send(ctx, broker, Prefix, live.Records()))
	must(engine.Run(ctx, build(broker, everyday.Limits{Batch: 100, MemoryMiB: 256}), options))
	options.Drain = in.Watermark == 0
	must(everyday.Send(ctx, broker, Prefix, backlog.Records()))
	must(engine.Run(ctx, build(broker, everyday.Limits{}), options))

	want, err := job.Expected(backlog)
	must(err)
	got, err := everyday.ReadOutput(ctx, broker, Output)
	must(err)
	return got.Check(want)
}
