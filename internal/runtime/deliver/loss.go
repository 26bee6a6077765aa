package deliver

import (
	"errors"
	"slices"

	"github.com/tridentd/tridentd/internal/client/sinkport"
)

// WatchesLoss reports whether the result of Loss can change between batches.
func (c *Targets) WatchesLoss() bool {
	return slices.ContainsFunc(c.sinks, func(t *target) bool {
		_, ok := sinkport.As[sinkport.LossWatcher](t.Sink)
		return ok || t.releaser != nil
	})
}

// Loss returns an error if a sink has noticed that its destination has lost committed output, or if a release has
// failed permanently. It does no I/O, and any goroutine may call it once the targets are claimed.
func (c *Targets) Loss() error {
	for _, t := range c.sinks {
		err := t.loss()
		// The next batch with output for such a sink holds it, and the views continue.
		canWait := errors.Is(err, sinkport.ErrRecreated) && c.canHold(t)
		if err != nil && !canWait {
			return err
		}
		if t.releaser == nil {
			continue
		}
		if err := t.releaser.Failure(); err != nil && !t.releaser.isSurvivable(err) {
			return err
		}
	}
	return nil
}

func (t *target) loss() error {
	if w, ok := sinkport.As[sinkport.LossWatcher](t.Sink); ok {
		if err := w.Loss(); err != nil {
			return t.blame(err)
		}
	}
	return nil
}
