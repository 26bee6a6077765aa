package file

import (
	"github.com/tridentd/tridentd/batch"
)

// IsBlank reports whether the file of a partition has no bytes at all, unlike one that only has a header.
func (e *Emitter) IsBlank(p batch.Partition) bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	f := e.parts[p]
	if f == nil {
		return false
	}
	info, err := e.source.tree.Stat(f.path)
	return err == nil && info.Size() == 0
}
