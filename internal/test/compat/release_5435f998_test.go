package compat

import (
	"github.com/tridentd/tridentd/connect/kafka"
	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/internal/test/compat/testdata/5435f998/programs/tpch"
)

var thirdRelease = &release{
	commit:    "5435f998",
	semantics: 3,
	pipelines: func(cluster *kafka.Cluster) map[string]*engine.Pipeline {
		all := secondRelease.pipelines(cluster) // their code has not changed
		all["tpch"] = tpch.Pipeline("data", "results")
		return all
	},
}
