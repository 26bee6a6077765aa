package engine

// Pause keeps new batches from beginning, and returns at once. The batches in flight still commit: the pause is
// complete when Status lists none. The run keeps its lock and answers reads. A restart or the loss of the
// lock ends the pause.
func (h *Handle) Pause() { h.run.Pause() }

// Paused reports whether Pause is in effect, in this process or in the master of its cluster.
func (h *Handle) Paused() bool { return h.run.Paused() }

// Resume ends a pause.
func (h *Handle) Resume() { h.run.Resume() }
