// Command payments reserves money, asks a risk service, and releases the money unless the payment is confirmed within
// ten minutes. It needs no server; run it in this directory:
//
//	go run . run --until caught-up
//	go run . query payments
//	go run . books
//
// README.md describes the variables that move it to Kafka and to a cluster.
package main

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"os"
	"slices"

	"github.com/tridentd/tridentd/cli"
	"github.com/tridentd/tridentd/connect/kafka"
	"github.com/tridentd/tridentd/emitter/file"
	"github.com/tridentd/tridentd/engine"
)

const books = Books("books.bolt")

func main() {
	if !slices.Equal(os.Args[1:], []string{"books"}) {
		cli.Main(selectVersion(fromEnv("checkout")))
	} else if err := printBooks(os.Stdout, books); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

func selectVersion(c Config) *engine.Pipeline {
	if os.Getenv("PAYMENTS_VERSION") == "2" {
		return PaymentsV2(c)
	}
	return Payments(c)
}

// fromEnv returns the configuration of a pipeline. In Kafka, it reads the topic of the same name.
func fromEnv(name string) Config {
	c := Config{Name: name, Events: file.Paths("data/events.jsonl"), Risk: demoRisk, Books: books}
	if url := os.Getenv("RISK_URL"); url != "" {
		c.Risk = RiskService(url).Ask
	}
	if os.Getenv("KAFKA_BROKERS") != "" {
		brokers := kafka.FromEnv()
		c.Events = brokers.Topics(name)
		c.Options = append(c.Options, engine.WithLedger(engine.Ledger{In: brokers.Journal()}))
	}
	if os.Getenv("PAYMENTS_CLUSTER") == "1" {
		c.Options = append(c.Options, engine.WithCluster(engine.Cluster{Slots: 6}))
	}
	return c
}

// printBooks lists the entries by payment.
func printBooks(w io.Writer, b Books) error {
	entries, err := b.Values(context.Background())
	if err != nil {
		return err
	}
	slices.SortStableFunc(entries, func(x, y Entry) int { return cmp.Compare(x.ID, y.ID) })
	for _, e := range entries {
		fmt.Fprintf(w, "%-10s %-8s %5d %s\n", e.ID, e.Account, e.Cents, e.Status)
	}
	return nil
}
