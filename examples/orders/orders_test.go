package main

import (
	"testing"

	"github.com/tridentd/tridentd/cli"
	"github.com/tridentd/tridentd/internal/test/example"
)

// Package daemon runs orders.yaml against the same answers.
func TestOrders(t *testing.T) { example.Example{Execute: cli.Execute, Pipeline: Orders()}.Check(t) }
