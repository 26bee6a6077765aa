package exec

import (
	"context"
	"slices"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/emitter"
	"github.com/tridentd/tridentd/internal/client/receiver"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/inbox"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/txstate"
)

// inboxes keep the input of the sources that cannot reread it: see package inbox. There are none in a replay or a test,
// which bring their own emitters.
type inboxes []*inbox.Inbox

// openInboxes opens an inbox for each server, without starting its receiver.
func (p *planner) openInboxes(ctx context.Context, saved []txstate.SavedPosition) error {
	if p.cfg.Overrides.Sources != nil {
		return nil
	}
	isIdle := func(c plan.Connection) bool { return len(c.Sources) == 0 }
	inUse := slices.DeleteFunc(slices.Clone(p.plan.Connections()), isIdle)
	attached, err := inbox.AttachedExcept(ctx, p.db(), inUse)
	if err != nil {
		return err
	}
	for _, c := range p.plan.Connections() {
		if isIdle(c) && !slices.Contains(attached, c.Server.Name()) { // there is no slot to advance
			continue
		}
		in, err := inbox.Open(ctx, inbox.Config{
			Env: receiver.Env{
				Pipeline: p.plan.Name, Logger: p.log.With("source", c.Server.Name()),
				Bounded: p.cfg.Bounded, Journaled: p.plan.Journal != nil, Locked: p.plan.NewLock() != nil,
				Adopter: p.cfg.Adopter,
			},
			Server: c.Server, Sources: c.Sources,
			DB: p.db, Wake: p.sources.signalInput, Awaited: p.sources.pacer.NoteRead, MaxRecords: p.recordsPerSegment,
			Spill: p.cfg.Limits.Spill.Budget, Essential: essentialSources(p.plan),
			Buffer: p.cfg.Limits.Fetched * int64(len(c.Sources)) / int64(max(len(p.plan.Sources), 1)),
		}, saved)
		if err != nil {
			return err
		}
		p.sources.inboxes = append(p.sources.inboxes, in)
	}
	warnings, err := inbox.SlotWarnings(ctx, p.db(), p.plan)
	for _, text := range warnings {
		p.log.Warn(text)
	}
	return err
}

// emitter returns the emitter of a source, or nil if no inbox has it.
func (all inboxes) emitter(source string) emitter.Emitter {
	for _, in := range all {
		if em := in.Emitter(source); em != nil {
			return em
		}
	}
	return nil
}

// progress returns inbox.Inbox.Progress for a source, or 0 if no inbox has it.
func (all inboxes) progress(source string) uint64 {
	for _, in := range all {
		if in.Emitter(source) != nil {
			return in.Progress()
		}
	}
	return 0
}

// loading reports whether all batches wait for the copy of a table.
func (all inboxes) loading() bool { return slices.ContainsFunc(all, (*inbox.Inbox).Blocked) }

// chooseReceived returns the next ranges of the inboxes. ok is false if no batch may run yet.
func (p *planner) chooseReceived(limit emitter.Limit) (ranges []batch.Range, ok bool) {
	for _, in := range p.sources.inboxes {
		own, ok := in.Choose(p.cursorOf, limit)
		if !ok {
			return nil, false
		}
		ranges = append(ranges, own...)
	}
	return ranges, true
}

// inputOf returns the kept input that is written with the entry of a batch. If several batches share a write, before
// tracks how far the earlier ones have read each log, so that their segments are left out. It may be nil.
func (all inboxes) inputOf(b *batch.Batch, before map[string]uint64) (input []pebblestate.Input) {
	for _, in := range all {
		own, ok := in.InputOf(b.Ranges)
		if !ok {
			continue
		}
		own.Segments = slices.DeleteFunc(own.Segments, func(s pebblestate.InputSegment) bool { return s.Number < before[own.Log] })
		if before != nil {
			before[own.Log] = own.Read
		}
		input = append(input, own)
	}
	return input
}

// RequestLoad makes the receivers copy the tables of some sources again. It returns once the request is durable.
func (x *Executor) RequestLoad(ctx context.Context, sources []string) error {
	for _, in := range x.sources.inboxes {
		if err := in.RequestLoad(ctx, sources); err != nil {
			return err
		}
	}
	return nil
}

// Inboxes returns the inbox of each server whose sources cannot reread, for reading its status.
func (x *Executor) Inboxes() []*inbox.Inbox { return x.sources.inboxes }
