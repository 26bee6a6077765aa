package cluster

import (
	"context"
	"encoding/json"
	"sync"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/internal/runtime/monitor"
)

// Progress adds up what all slots have done in their longest steps of a batch. It leaves out the slots that have not
// answered when ctx ends.
func (w *Worker) Progress(ctx context.Context, txid batch.Txid) (sum monitor.Progress) {
	request := append(enc.AppendUint64(nil, uint64(txid)), w.version...)
	parts := make([]monitor.Progress, w.slots)
	var asking sync.WaitGroup
	for slot := range parts {
		asking.Go(func() {
			body, err := w.post.ask(ctx, slot, askProgress, request)
			if err != nil || json.Unmarshal(body, &parts[slot]) != nil {
				parts[slot] = nil
			}
		})
	}
	asking.Wait()
	for _, part := range parts {
		sum = sum.Add(part)
	}
	return sum
}

// serveProgress answers Worker.Progress for one slot.
func (t *tenure) serveProgress(request []byte) ([]byte, error) {
	in := enc.NewReader(request)
	txid := batch.Txid(in.Uint64())
	if string(in.Rest()) != t.worker.version { // another version numbers its stages differently
		return nil, errNotYet
	}
	var progress monitor.Progress
	if work := t.worker.cfg.Monitor.Longest(txid, t.slot); work != nil {
		progress = work.Usage()
	}
	return json.Marshal(progress)
}
