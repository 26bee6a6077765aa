package main

import (
	"testing"

	"github.com/tridentd/tridentd/cli"
	"github.com/tridentd/tridentd/internal/test/example"
)

// Package daemon runs sessions.yaml against the same answers.
func TestSessions(t *testing.T) { example.Example{Execute: cli.Execute, Pipeline: Sessions()}.Check(t) }
