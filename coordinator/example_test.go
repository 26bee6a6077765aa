package coordinator_test

import (
	"fmt"
	"time"

	"github.com/tridentd/tridentd/coordinator"
)

// The caller passes events to the machine, performs the actions that it returns, and answers them with further events.
// Here the source has data for two batches, which are in flight together and commit in order. Package runner has such
// a loop for production, with goroutines and timers.
func Example() {
	machine, err := coordinator.New(coordinator.Config{MaxPending: 2})
	if err != nil {
		panic(err)
	}
	now := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)

	events := []coordinator.Event{coordinator.Start{Epoch: 1}, coordinator.DataReady{}}
	for len(events) > 0 {
		actions := machine.Step(now, events[0])
		events = events[1:]
		for _, action := range actions {
			switch a := action.(type) {
			case coordinator.Begin:
				id := coordinator.ID{Txid: a.Batch.Txid, Attempt: a.Batch.Attempt}
				hasData := id.Txid <= 2
				events = append(events, coordinator.Planned{ID: id, Plan: a.Plan, OK: hasData})
			case coordinator.Process:
				fmt.Println("processing txid", a.Txid)
				events = append(events, coordinator.Processed{ID: a.ID})
			case coordinator.Commit:
				last := a.Batches[len(a.Batches)-1]
				events = append(events, coordinator.Committed{ID: last})
			case coordinator.Success:
				fmt.Println("committed txid", a.Txid)
			case coordinator.Record, coordinator.Abort, coordinator.Reopen, coordinator.SetTimer, coordinator.Stopped:
				// This example has no external systems, failures, timers or shutdown.
			}
		}
	}
	// Output:
	// processing txid 1
	// processing txid 2
	// committed txid 1
	// committed txid 2
}
