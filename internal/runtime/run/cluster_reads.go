package run

import (
	"context"
	"sync"
)

// reportRead is the request by which a worker reports to the master that it has readers. Its answer is empty.
const reportRead = "read"

// relayReads makes the readers of this worker suspend the master's rhythm, until stop is called.
func (m *membership) relayReads(ctx context.Context) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	var relaying sync.WaitGroup
	relaying.Go(func() {
		m.s.pacer.Relay(ctx, func(ctx context.Context) {
			if m.s.freshness.hasMaster() {
				_, _ = m.AskMaster(ctx, reportRead) // without it, the rows are only a period older
			}
		})
	})
	return func() {
		cancel()
		relaying.Wait()
	}
}
