package main

import (
	"testing"

	"github.com/tridentd/tridentd/bench/internal/everyday"
	"github.com/tridentd/tridentd/bench/internal/everyday/everydaytest"
	"github.com/tridentd/tridentd/connect/kafka"
	"github.com/tridentd/tridentd/engine"
)

func TestTheJobHasTheRowsOfTheModel(t *testing.T) {
	job, err := everyday.Find("hourly-go")
	if err != nil {
		t.Fatal(err)
	}
	err = everydaytest.Check(t, job, everydaytest.Small(), func(broker string, l everyday.Limits) *engine.Pipeline {
		batching := engine.WithBatching(engine.Batching{MaxRecords: l.MaxRecords()})
		return hourly(kafka.New(broker), everydaytest.Prefix, everydaytest.Output, batching)
	})
	if err != nil {
		t.Error(err)
	}
}
