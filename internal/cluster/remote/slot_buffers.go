package remote

// recycle keeps the buffers of a run for later ones.
func (w *Worker) recycle(r *slotRun) {
	if r.job == nil { // it has not begun
		return
	}
	r.stages.Recycle(r.job.Txid, r.tasks)
	var bytes int64
	for _, d := range r.received {
		bytes += d.Bytes()
	}
	if w.buffers.Note(uint64(r.job.Txid), bytes) {
		w.received.Clear()
	}
	if r.generation != w.buffers.Generation() { // the pool was cleared during the run, so its buffers are dropped too
		return
	}
	// No spill.Account tracks spare buffers, and each may eventually grow to the input of the busiest slot and
	// exchange. So only small ones are kept.
	largest := int64(r.space.Quarter() / max(len(r.inputs)*len(r.outgoing), 1))
	for _, d := range r.received {
		if d.Bytes() <= largest {
			w.received.Put(d)
		}
	}
}
