package opstate

import (
	"bytes"
	"iter"
)

// WithPrefix yields, in order, the entries whose keys begin with a prefix. The map must have no Order. Unlike From, it
// does not step over the deleted entries that follow.
func (m *Map) WithPrefix(prefix []byte) iter.Seq[Entry] {
	return func(yield func(Entry) bool) {
		n, from := m.locate(prefix)
		for _, e := range m.head[n:] {
			if !bytes.HasPrefix(e.Key, prefix) || !yield(e) {
				return
			}
		}
		if from == nil || !bytes.HasPrefix(from, prefix) {
			return
		}
		for row, value := range m.tail.Scan(m.startOf(prefix), nil) {
			if !yield(m.entryOf(row, value)) {
				return
			}
		}
	}
}
