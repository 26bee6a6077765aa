package cluster

import (
	"context"
	"sync"
	"time"

	"github.com/tridentd/tridentd/internal/base/delay"
)

const (
	// stopSkew is how long a stopping worker waits before it checks whether the master is stopping too. When a whole
	// cluster is stopped, the master may get its signal a little later.
	stopSkew   = time.Second
	lingerPoll = 50 * time.Millisecond
)

// Linger keeps the slots of a stopping worker running if the master is also stopping. It returns when the master has
// ended its term or ctx ends. A stopping master waits for the output of all slots, so it would have to restore any slot
// that stopped before it.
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
