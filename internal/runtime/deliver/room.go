package deliver

import (
	"context"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/client/sinkport"
	"github.com/tridentd/tridentd/internal/runtime/compute"
	"github.com/tridentd/tridentd/sink"
)

// This file keeps what targets hold of a stream within the memory limit of a cluster's worker.

// tableCopies is how many times its size an output takes while a SQL table checks its rows individually.
const tableCopies = 2

// CheckFit fails if a target may need more of a batch's output in memory than there is room for. It sends nothing, and
// may be called during the delivery of another batch.
func (c *Targets) CheckFit(res *compute.Result) error {
	for i, t := range c.sinks {
		if err := t.checkFit(res.Outputs[i]); err != nil {
			return err
		}
	}
	for i, t := range c.outside {
		if err := t.checkFit(res.Changes[i]); err != nil {
			return err
		}
	}
	return nil
}

func (t *target) checkFit(out *sink.Output) error {
	if out == nil || out.Stream == nil || out.Stream.Room == 0 {
		return nil
	}
	room := out.Stream.Room
	if sink.Streams(t.Sink) {
		if _, isTable := sinkport.As[sinkport.Joiner](t.Sink); !isTable && !t.external {
			return nil
		}
		room /= tableCopies
	}
	var size int64
	for _, r := range out.All() {
		size += int64(r.Size())
		if size > room {
			return t.blame(wholeOutput.Refusal(room))
		}
	}
	return out.Err()
}

// admitDrops loads a cluster's output for a table that takes no stream, if the batch's own changes fit. The deletions of
// expired windows do not count, because no smaller batch has fewer of them, and released clusters deliver any number.
func (c *Targets) admitDrops(t *table, changes, out *sink.Output) (*sink.Output, error) {
	if c.cfg.Plan.Cluster == nil || !t.of.Expires || out.Stream == nil || sink.Streams(t.Sink) {
		return out, nil
	}
	if err := t.checkFit(changes); err != nil {
		return nil, err
	}
	return withRecords(*out, sourceOf(out), 0, nil)
}

// prepareInRoom is prepare within the memory that the slots of a worker share. A stream first gets an equal part of it.
// A target that needs more gets all of it, while no other slot prepares a stream.
func (s *Slot) prepareInRoom(ctx context.Context, t *slotTarget, out *sink.Output, limit int) ([]sink.Refusal, error) {
	all := s.cfg.Memory.Ceiling
	if out.Stream == nil || all == 0 {
		return s.prepare(ctx, t, out, limit)
	}
	within := func(room int64) ([]sink.Refusal, error) {
		if err := s.cfg.Room.Acquire(ctx, room); err != nil {
			return nil, context.Cause(ctx)
		}
		defer s.cfg.Room.Release(room)
		out.Stream.Room = room
		return s.prepare(ctx, t, out, limit)
	}
	found, err := within(max(all/int64(s.cfg.Plan.Cluster.Slots), 1))
	if err == nil || batch.CodeOf(err) != batch.CodeBatchTooLarge {
		return found, err
	}
	if err := t.claim(ctx, s.epoch); err != nil {
		return nil, err
	}
	return within(all)
}
