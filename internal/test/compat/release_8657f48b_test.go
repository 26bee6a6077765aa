package compat

import (
	"context"

	"github.com/tridentd/tridentd/connect/kafka"
	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/internal/test/compat/testdata/8657f48b/programs/ownsink"
	checkout "github.com/tridentd/tridentd/internal/test/compat/testdata/8657f48b/programs/payments"
	"github.com/tridentd/tridentd/internal/test/compat/testdata/8657f48b/programs/service"
)

var seventhRelease = &release{
	commit:    "8657f48b",
	semantics: 7,
	pipelines: func(cluster *kafka.Cluster) map[string]*engine.Pipeline {
		config := checkout.Config{
			Name:   "checkout",
			Events: cluster.Topics("checkout"),
			Risk:   approve(checkout.Verdict{Approved: true}),
			Books:  checkout.Books("books.bolt"),
		}
		all := sixthRelease.pipelines(cluster) // only the code of ownsink has changed
		all["ownsink"] = ownsink.Stock(&ownsink.File{Path: "stock.bolt"})
		all["payments"] = checkout.Payments(config)
		all["payments-v2"] = checkout.PaymentsV2(config)
		all["branches"] = service.Branches()
		all["deadlines"] = service.Deadlines()
		return all
	},
	programs: map[string]func(){"service": service.Main},
}

// approve stands in for the risk service of the example payments. It gives every account the same verdict.
func approve[V any](verdict V) func(context.Context, []string) (map[string]V, error) {
	return func(_ context.Context, accounts []string) (map[string]V, error) {
		verdicts := map[string]V{}
		for _, account := range accounts {
			verdicts[account] = verdict
		}
		return verdicts, nil
	}
}
