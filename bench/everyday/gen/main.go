// Command gen writes the input of the everyday jobs to Kafka: orders, their payments, and customers. With -model it
// instead prints the checksum of a job's result for that input, as JSON.
package main

import (
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"os"

	"github.com/tridentd/tridentd/bench/internal/everyday"
)

func main() {
	if err := run(context.Background()); err != nil {
		fmt.Fprintf(os.Stderr, "gen: %v\n", err)
		os.Exit(1)
	}
}

func run(ctx context.Context) error {
	in := everyday.Standard()
	flag.Int64Var(&in.Orders, "n", in.Orders, "orders")
	flag.Int64Var(&in.From, "from", 0, "orders that an earlier run has sent")
	flag.Uint64Var(&in.Customers, "customers", in.Customers, "customers")
	flag.Int64Var(&in.PerSecond, "per-second", in.PerSecond, "orders in a second of event time")
	flag.Uint64Var(&in.Seed, "seed", in.Seed, "of the random values")
	flag.Int64Var((*int64)(&in.Watermark), "watermark", 0,
		"end with records that move the watermark to this time, in milliseconds since 1970")
	broker := flag.String("brokers", "127.0.0.1:9092", "a broker")
	prefix := flag.String("prefix", "", "of the topics")
	rate := flag.Int("rate", 0, "orders in a second of real time; 0 is as fast as possible")
	model := flag.String("model", "", "send nothing, and print the checksum of this job's result")
	flag.Parse()
	if in.Orders < 0 || in.From < 0 || *rate < 0 || in.Customers < 1 || in.PerSecond < 1 {
		return errors.New("-n, -from and -rate must not be negative, and -customers and -per-second must be at least 1")
	}
	if *model != "" {
		return printExpected(*model, in)
	}
	if in.From == 0 {
		if err := everyday.CreateTopics(ctx, *broker, *prefix); err != nil {
			return err
		}
	}
	records := in.Records()
	if *rate > 0 {
		records = everyday.Paced(records, *rate)
	}
	return everyday.Send(ctx, *broker, *prefix, records)
}

func printExpected(name string, in everyday.Input) error {
	job, err := everyday.Find(name)
	if err != nil {
		return err
	}
	sum, err := job.Expected(in)
	if err != nil {
		return err
	}
	return json.NewEncoder(os.Stdout).Encode(sum)
}
