package compat

import (
	"github.com/tridentd/tridentd/connect/kafka"
	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/internal/test/compat/testdata/b338e9e1/programs/nested"
)

var sixthRelease = &release{
	commit:    "b338e9e1",
	semantics: 6,
	pipelines: func(cluster *kafka.Cluster) map[string]*engine.Pipeline {
		all := fifthRelease.pipelines(cluster) // their code has not changed
		all["nested"] = nested.Payments()
		return all
	},
	programs: map[string]func(){"nested": nested.Main},
}
