package compute

import (
	"context"
	"slices"

	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/exchange"
)

// An operator's state has one clock. An operator that needs a second one has a plan.Process.Alarm: a later exchange,
// whose timers wake the keys of both.

// hasDueTimers reports whether the hints allow that a timer of a state fires in a batch.
func (p *Program) hasDueTimers(j *Job, st *plan.State, before *Carry) bool {
	wake, known := before.Wakes.Of(st.Schema.Name)
	return !known || wake <= p.operatorClock(j, st, before.Times)
}

// addAlarmed adds a delta to the input of an exchange for each key whose alarm fires. It leaves the alarm's timers and
// their hint to that exchange.
func (s *Stages) addAlarmed(ctx context.Context, in *shardInput, prior Past) error {
	alarm := in.exchange.Process().Alarm
	if alarm == nil {
		return nil
	}
	due, _, err := s.dueTimers(ctx, in.job, prior, alarm.Schema.Name, s.operatorClock(in.job, alarm, prior.Times))
	if err != nil || !due.Any() {
		return err
	}
	return s.addOwnDeltas(in, plan.Change{}.Append(nil), func(add func(key []byte) error) error {
		for shard := range s.Shards {
			for keys := due.Queue(in.job.Space, shard, exchange.Except{}); keys.Ok; keys.Pop() {
				if err := add(keys.Head); err != nil {
					return err
				}
			}
		}
		return in.job.Space.Err()
	})
}

// addOwnDeltas adds deltas that no task has sent to the input of an exchange. Each key that eachKey passes to add gets
// the same delta.
func (s *Stages) addOwnDeltas(in *shardInput, delta []byte, eachKey func(add func(key []byte) error) error) error {
	deltas := new(plan.Deltas)
	deltas.Reset(s.Shards)
	deltas.Bind(in.job.Space, false)
	add := func(key []byte) error { return deltas.Add(key, delta) }
	if in.exchange.Ordered {
		add = func(key []byte) error { return deltas.AddOrdered(key, nil, delta) }
	}
	if err := eachKey(add); err != nil {
		return err
	}
	deltas.Finish()
	if deltas.Len() > 0 {
		in.deltas = append(slices.Clip(in.deltas), deltas)
	}
	return nil
}
