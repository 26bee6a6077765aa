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

// restoreNote gives a sink the note that it has left in the store. See sinkport.Noter for hasOutput.
func (c *Targets) restoreNote(t *target, hasOutput bool) error {
	noter, ok := sinkport.As[sinkport.Noter](t.Sink)
	if !ok {
		return nil
	}
	note, err := pebblestate.SinkNote(c.cfg.DB(), t.name)
	if err != nil || note == nil {
		return err
	}
	if err := noter.RestoreNote(note, hasOutput); err != nil {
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
		save := func(note []byte) error { return pebblestate.SetSinkNote(ctx, c.cfg.DB(), t.name, note) }
		if err := noter.SaveNote(save); err != nil {
			return err
		}
	}
	return nil
}
