package file

// A batch applies its ranges in partition order, which is the byte order of the names. So a file can share a batch with
// the file before it only if its name is higher. Otherwise, as export-10 does after export-9, it waits until the files
// before it have committed. The caller of each method in this file holds e.mu.

// linkSequences puts the admitted files in order, and links each to the one before it, if it has to wait for that.
func (e *Emitter) linkSequences() {
	e.columnsDiffer = e.waitingColumnsDiffer()
	e.sequence = e.inSequence(e.order)
	e.committed = 0
	var prev *partition
	for i, f := range e.sequence {
		f.turn = i
		f.prev = nil
		f.precedes = false
		f.waitsForCommit = prev != nil && f.id.Topic < prev.id.Topic
		switch {
		case prev == nil:
		case e.source.ordered || prev.id.Topic == f.id.Topic:
			f.prev = prev
			prev.leads = true
		case e.inOrder || e.columnsDiffer:
			f.prev = prev
			prev.precedes = true
			prev.followed = true
		}
		prev = f
	}
}

// isDue reports whether a file no longer waits for those before it.
func (e *Emitter) isDue(f *partition) bool {
	if !f.waitsForCommit {
		return f.prev == nil || f.prev.through
	}
	e.countCommitted()
	return e.committed >= f.turn
}

// countCommitted updates e.committed. It signals if that has made a file due.
func (e *Emitter) countCommitted() {
	for e.committed+1 < len(e.sequence) {
		f := e.sequence[e.committed]
		isCommitted := f.exhausted() && f.acked >= f.next || f.precedes && f.acked >= f.foundEnd
		if !isCommitted {
			return
		}
		e.committed++
		if e.sequence[e.committed].waitsForCommit {
			e.signal()
			e.work.Broadcast()
		}
	}
}
