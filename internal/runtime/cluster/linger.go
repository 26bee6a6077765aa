package cluster

import (
	"context"
	"sync"
	"time"

	"github.com/tridentd/tridentd/internal/base/delay"
)

const (
	// stopSkew is how much later than a worker the master may be told to stop, if all are stopped together.
	stopSkew   = time.Second
	lingerPoll = 50 * time.Millisecond
)

// Linger lets the slots of a stopping worker run until a master that is stopping too has ended its term, or ctx ends.
// That master waits for the output of all slots, and would otherwise have to restore them first.
func (w *Worker) Linger(ctx context.Context) {
	var asking sync.WaitGroup
	defer asking.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	asking.Go(func() {
		if delay.Sleep(ctx, stopSkew) != nil {
			return
		}
		err := w.askView(ctx, askStatus, nil)
		if v, _ := w.bulletin.view(); err != nil || !v.Stopping {
			cancel()
		}
	})
	for w.hasSlots() {
		if v, _ := w.bulletin.view(); v.Master == "" || delay.Sleep(ctx, lingerPoll) != nil {
			return
		}
	}
}
