package file

import (
	"os"
	"slices"
)

// Under a rhythm, the files that have just been read to their end are not read again until the next tick. Only the
// notifications of their growth wait. Polls, listings and other files continue, so a new file is found as early as ever.

// noteGrowth makes a file that has grown a candidate for the next rest. A rotating log never rests, because it may be
// truncated at any moment. The caller holds e.mu.
func (e *Emitter) noteGrowth(f *partition, info os.FileInfo) {
	hasGrown := f.info != nil && info.Size() > f.info.Size()
	if hasGrown && e.pacer != nil && !e.rotates() && !slices.Contains(e.grown, f) {
		e.grown = append(e.grown, f)
	}
}

// takeCaughtUp returns the paths of the files that have grown, or nil if one of them is still being read.
func (e *Emitter) takeCaughtUp() (paths []string) {
	e.mu.Lock()
	defer e.mu.Unlock()
	grown := e.grown
	e.grown = nil
	for _, f := range grown {
		if !f.ended {
			return nil
		}
		paths = append(paths, f.path)
	}
	return paths
}

// rest waits for the next tick, if there is a rhythm. Any goroutine may call it.
func (n *notifier) rest() {
	if paths := n.e.takeCaughtUp(); paths != nil {
		unmute := n.watcher.Mute(paths)
		defer unmute()
		n.e.pacer.Rest(n.e.ctx)
	}
}
