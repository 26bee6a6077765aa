package compat

import (
	"github.com/tridentd/tridentd/connect/kafka"
	"github.com/tridentd/tridentd/engine"
	checkout "github.com/tridentd/tridentd/internal/test/compat/testdata/250828ac/programs/payments"
	"github.com/tridentd/tridentd/internal/test/compat/testdata/250828ac/programs/waiting"
)

var eighthRelease = &release{
	commit:    "250828ac",
	semantics: 8,
	pipelines: func(cluster *kafka.Cluster) map[string]*engine.Pipeline {
		config := checkout.Config{
			Name:   "checkout",
			Events: cluster.Topics("checkout"),
			Risk:   approve(checkout.Verdict{Approved: true}),
			Books:  checkout.Books("books.bolt"),
		}
		all := seventhRelease.pipelines(cluster) // only the code of payments has changed
		all["payments"] = checkout.Payments(config)
		all["payments-v2"] = checkout.PaymentsV2(config)
		all["waiting"] = waiting.Pipeline()
		return all
	},
	programs: map[string]func(){"waiting": waiting.Main},
}
