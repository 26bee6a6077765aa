package main

import (
	"testing"

	"github.com/tridentd/tridentd/cli"
	"github.com/tridentd/tridentd/internal/test/example"
)

// Package daemon runs flights.yaml against the same answers.
func TestFlights(t *testing.T) { example.Example{Execute: cli.Execute, Pipeline: Flights()}.Check(t) }
