package deliver

import (
	"cmp"
	"context"
	"slices"
	"sync"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/client/sinkport"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/compute"
	"github.com/tridentd/tridentd/internal/runtime/outbox"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/sink"
	"github.com/tridentd/tridentd/txstate"
)

// This file connects paced sinks with their outboxes. See package outbox.

// releaser releases the output of one sink. It implements outbox.Destination.
type releaser struct {
	*outbox.Releaser
	sink   string
	box    *outbox.Box
	layout string
	// target is a copy of the one in Targets, because releases run beside batches.
	target target
	epoch  batch.Epoch
	room   int64
	// maintain is nil unless the releaser has taken that work over from a sinkport.Maintainer.
	maintain func(context.Context) bool
	// awaitsRepair says that the run continues while the destination needs repair. See Targets.canHold.
	awaitsRepair bool
}

// startReleasers takes over the output that an earlier run has left, and starts to release that of paced sinks.
func (c *Targets) startReleasers(ctx context.Context) error {
	if !c.cfg.RunsBatches {
		return nil
	}
	paces := make([]sink.Pace, len(c.sinks))
	var paced int64
	for i := range c.sinks {
		paces[i] = c.paceOf(i)
		if paces[i].Every > 0 {
			paced++
		}
	}
	for i, t := range c.sinks {
		if err := c.startReleaser(ctx, t, paces[i], c.cfg.Room/max(paced, 1)); err != nil {
			return err
		}
	}
	return nil
}

// paceOf returns the pace of sink i.
func (c *Targets) paceOf(i int) (pace sink.Pace) {
	t := c.sinks[i]
	if paced, ok := t.Sink.(sink.Paced); ok {
		pace = paced.Pace()
	}
	if t.name == plan.DeadLettersSink || slices.Contains(c.cfg.Plan.SlotSinks(), i) {
		pace.Every = 0
	}
	return pace
}

func (c *Targets) startReleaser(ctx context.Context, t *target, pace sink.Pace, room int64) error {
	r := &releaser{
		sink: t.name, box: outbox.Open(t.name, c.cfg.DB), layout: pace.Layout,
		target: *t, epoch: c.epoch, room: room, awaitsRepair: c.canHold(t),
	}
	r.Releaser = outbox.NewReleaser(r.box, pace, r, c.cfg.Logger.With("sink", t.name))
	if err := r.box.Trim(ctx, t.progress.Txid); err != nil {
		return err
	}
	waiting, err := r.box.Waiting(ctx)
	if err != nil {
		return err
	}
	if err := waiting.CheckLayout(pace.Layout); err != nil {
		return t.blame(err)
	}
	if pace.Every <= 0 { // any rows that wait are from a run in which it was paced
		err := r.ReleaseAll(ctx)
		*t = r.target
		return err
	}
	if isDivided(t.progress) { // slots have delivered it so far, and Settle is about to change its progress
		r.target.claimed = false
	}
	if maintainer, ok := sinkport.As[sinkport.Maintainer](t.Sink); ok {
		r.maintain = maintainer.TakeOverMaintenance()
	}
	t.releaser = r
	t.claimed = true // from now on only the releaser claims it
	c.sizer.remove(t.name)
	r.Start()
	return nil
}

// isSurvivable reports whether the run continues after a release has failed.
func (r *releaser) isSurvivable(err error) bool {
	return batch.KindOf(err) != batch.Permanent || r.awaitsRepair && NeedsRepair(err)
}

// LastTxid implements outbox.Destination.
func (r *releaser) LastTxid(ctx context.Context) (batch.Txid, error) {
	if !r.target.claimed {
		if err := r.target.claim(ctx, r.epoch); err != nil {
			return 0, err
		}
	}
	marks, err := r.box.Marks(ctx)
	if err != nil {
		return 0, err
	}
	head := &txstate.Snapshot{Txid: marks.Newest().Txid}
	if err := r.target.agrees(marks.Expected(r.target.progress), head, 0); err != nil {
		r.target.claimed = false // the user may restore the destination
		return 0, err
	}
	return r.target.progress.Txid, nil
}

// Write implements outbox.Destination.
func (r *releaser) Write(ctx context.Context, out *sink.Output) error {
	out.Stream.Room = r.room
	if err := r.target.release(ctx, out, r.epoch); err != nil {
		return r.target.blame(err)
	}
	return nil
}

// Maintain implements outbox.Destination.
func (r *releaser) Maintain(ctx context.Context) bool { return r.maintain != nil && r.maintain(ctx) }

// release commits output from an outbox.
func (t *target) release(ctx context.Context, out *sink.Output, epoch batch.Epoch) (err error) {
	out.Epoch = epoch
	if !sink.Streams(t.Sink) {
		if out, err = withRecords(*out, sourceOf(out), 0, nil); err != nil {
			return err
		}
	}
	t.claimed = false // it counts as claimed again only if all steps succeed
	err = t.Prepare(ctx, out)
	if err := cmp.Or(out.Err(), err); err != nil {
		return err
	}
	if err := t.Commit(ctx); err != nil {
		return err
	}
	t.claimed = true
	t.progress = sink.Progress{Txid: out.Txid, Epoch: epoch, Chain: out.Chain}
	return nil
}

// Enqueue returns what the commit of a batch must add to the outboxes of paced sinks. It waits while one is full. It
// skips a sink whose destination already has the batch, from an earlier run in which the sink was not paced.
func (c *Targets) Enqueue(ctx context.Context, head compute.Head, res *compute.Result) ([]pebblestate.OutboxPart, error) {
	c.delivering.Lock()
	defer c.delivering.Unlock()
	c.failed = ""
	var parts []pebblestate.OutboxPart
	for i, t := range c.sinks {
		out := res.Outputs[i]
		if t.releaser == nil || out == nil || t.holds(out.Txid) {
			continue
		}
		if err := t.releaser.MakeRoom(ctx); err != nil {
			c.failed = t.name
			return nil, t.blame(err)
		}
		added, err := t.releaser.box.Add(ctx, head.Given[i], out, t.releaser.layout)
		if err != nil {
			return nil, err
		}
		parts = append(parts, added...)
	}
	return parts, nil
}

// WakeReleasers says that a batch may have committed.
func (c *Targets) WakeReleasers() {
	for _, t := range c.sinks {
		if t.releaser != nil {
			t.releaser.Wake()
		}
	}
}

// Release delivers the output that waits for the paced sinks that are selected by name, as soon as possible.
func (c *Targets) Release(ctx context.Context, selects func(sink string) bool) error {
	return c.eachReleaser(func(r *releaser) error {
		if !selects(r.sink) {
			return nil
		}
		return r.ReleaseAll(ctx)
	})
}

// Finish delivers the output that waits for all paced sinks, and completes the maintenance of their destinations.
func (c *Targets) Finish(ctx context.Context) error {
	return c.eachReleaser(func(r *releaser) error { return r.Finish(ctx) })
}

// eachReleaser calls do for all releasers concurrently, so that a sink that hangs does not delay the others. It
// prefers an error that a retry may cure.
func (c *Targets) eachReleaser(do func(*releaser) error) error {
	errs := make([]error, len(c.sinks))
	var releases sync.WaitGroup
	for i, t := range c.sinks {
		if t.releaser == nil {
			continue
		}
		releases.Go(func() {
			if err := do(t.releaser); err != nil {
				errs[i] = t.blame(err)
			}
		})
	}
	releases.Wait()
	for _, err := range errs {
		if err != nil && batch.KindOf(err) != batch.Permanent {
			return err
		}
	}
	return cmp.Or(errs...)
}

// Waiting describes the output that waits for sink i. Any goroutine may call it once the targets are claimed.
func (c *Targets) Waiting(i int) outbox.Status {
	if !c.cfg.Deliver || c.sinks[i].releaser == nil {
		return outbox.Status{}
	}
	return c.sinks[i].releaser.Status()
}
