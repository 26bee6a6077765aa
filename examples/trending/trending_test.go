package main

import (
	"testing"

	"github.com/tridentd/tridentd/cli"
	"github.com/tridentd/tridentd/internal/test/example"
)

// Package daemon runs trending.yaml against the same answers.
func TestTrending(t *testing.T) { example.Example{Execute: cli.Execute, Pipeline: Trending()}.Check(t) }
