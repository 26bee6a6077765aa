//go:build unix

package main

import (
	"context"
	"errors"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/codec"
	"github.com/tridentd/tridentd/emitter/gen"
	"github.com/tridentd/tridentd/engine"
)

const stateName = "accounts"

type keyed = engine.Keyed[string, account, string]

func addEvent(k *keyed, e event) error {
	a, _ := k.Value()
	k.Set(a.plus(e))
	return nil
}

func inOrderOfArrival(byUser engine.Grouped[string, event]) {
	engine.UpdateByKey(byUser, stateName, addEvent)
}

func inTimeOrder(byUser engine.Grouped[string, event]) {
	engine.UpdateInTimeOrder(byUser, stateName, addEvent)
}

// withTimers also emits the users who have been idle for an hour. Each record resets its user's timer.
func withTimers(byUser engine.Grouped[string, event]) {
	deadline := func(a account) time.Time { return time.UnixMilli(a.LastMs).Add(time.Hour) }
	onEvent := func(k *keyed, e event) error {
		a, exists := k.Value()
		if exists {
			k.CancelTimer(deadline(a))
		}
		a = a.plus(e)
		k.Set(a)
		k.SetTimer(deadline(a))
		return nil
	}
	onIdle := func(k *keyed, _ time.Time) error {
		k.Emit(k.Key())
		return nil
	}
	engine.UpdateByKey(byUser, stateName, onEvent, engine.OnTimer(onIdle))
}

// pipeline is a job that the engine runs.
type pipeline struct {
	declared *engine.Pipeline
	drains   bool // the last records wait for the watermark
}

func newPipeline(in input, update func(engine.Grouped[string, event])) pipeline {
	source := gen.New(gen.Config{
		Partitions: partitions, Count: in.records, MaxBytes: 80,
		Make: func(_ *batch.Rand, partition int32, offset int64, r *batch.Record) {
			r.Value = in.appendRecord(r.Value, offset*partitions+int64(partition))
		},
	})
	p := engine.New("bench-updater", engine.WithBatching(engine.Batching{MaxRecords: in.batch / partitions}))
	events := engine.From(p, "events", source, codec.JSON[event]()).
		EventTime(func(e event) time.Time { return time.UnixMilli(e.Ms) }, 0)
	update(engine.GroupBy(events, func(e event) string { return e.User }, "user"))
	return pipeline{declared: p}
}

func (p pipeline) run(ctx context.Context, dir string) error {
	h, err := engine.Start(ctx, p.declared, engine.Options{DataDir: dir, UntilCaughtUp: true, Drain: p.drains})
	if err != nil {
		return err
	}
	return h.Wait()
}

func (p pipeline) stored(ctx context.Context, dir string) (map[string]account, error) {
	h, err := engine.Start(ctx, p.declared, engine.Options{DataDir: dir})
	if err != nil {
		return nil, err
	}
	accounts, _, err := engine.ReadState[string, account](ctx, h, stateName)
	h.Drain()
	return accounts, errors.Join(err, h.Wait())
}
