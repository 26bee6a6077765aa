package compat

import (
	"github.com/tridentd/tridentd/connect/kafka"
	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/internal/test/compat/testdata/d9b0645f3/programs/lateness"
)

var tenthRelease = &release{
	commit:    "d9b0645f3",
	semantics: 10,
	pipelines: func(cluster *kafka.Cluster) map[string]*engine.Pipeline {
		all := ninthRelease.pipelines(cluster) // their code has not changed
		all["lateness"] = lateness.Pipeline()
		return all
	},
	programs: map[string]func(){"lateness": lateness.Main},
}
