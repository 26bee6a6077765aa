package deliver

import (
	"context"

	"github.com/tridentd/tridentd/internal/client/sinkport"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/compute"
	"github.com/tridentd/tridentd/pebblestate"
)

// hasOutput reports whether a sink has written to its current destination. The first batch there may not have committed
// in the store yet.
func (t *target) hasOutput(g compute.Given, h plan.SinkHistory) bool {
	last := max(g.Txid, t.progress.Txid)
	return last > 0 && last >= h.MovedAt
}

// restoreNote gives a sink the notes that it and others have left in the store. See sinkport.Noter for hasOutput.
func (c *Targets) restoreNote(ctx context.Context, t *target, hasOutput bool) error {
	noter, ok := sinkport.As[sinkport.Noter](t.Sink)
	if !ok {
		return nil
	}
	notes, err := pebblestate.DestinationNotes(ctx, c.cfg.DB())
	if err != nil {
		return err
	}
	for _, note := range notes { // order: the sink combines them
		if err := noter.ConsultNote(note); err != nil {
			return t.blame(err)
		}
	}
	if notes[t.name] == nil {
		return nil
	}
	if err := noter.RestoreNote(notes[t.name], hasOutput); err != nil {
		return t.blame(err)
	}
	return nil
}

// saveNotes stores the notes that have changed.
func (c *Targets) saveNotes(ctx context.Context) error {
	for _, t := range c.sinks {
		noter, ok := sinkport.As[sinkport.Noter](t.Sink)
		if !ok {
			continue
		}
		save := func(note []byte) error {
			return pebblestate.SetSinkNote(ctx, c.cfg.DB(), t.name, pebblestate.DestinationNote, note)
		}
		if err := noter.SaveNote(save); err != nil {
			return err
		}
	}
	return nil
}
