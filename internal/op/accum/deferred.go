package accum

import (
	"bytes"

	"github.com/tridentd/tridentd/internal/base/index"
	"github.com/tridentd/tridentd/internal/base/spill"
)

// maxUndeferred is how many changes a group applies to its index as they arrive, before it defers the others. It is a
// constant, so that the stored state does not depend on the memory limit.
const maxUndeferred = 4096

// The tags of deferred changes.
const (
	deferredInsert = iota
	deferredRetraction
)

// deferredChanges sorts the changes of a large group, for an accumulator that reads its index for each change. Once the
// batch's writes have spilled, each read in the order of arrival would load several blocks from disk. In key order, each
// block is loaded once.
type deferredChanges struct {
	index   *index.Index
	offered int
	buffer  *spill.SortBuffer // nil while nothing is deferred
}

// open starts a group whose rows are in x.
func (d *deferredChanges) open(x *index.Index) {
	d.discard()
	d.index = x
}

// offer reports whether it has deferred a change. Otherwise the caller applies it at once.
func (d *deferredChanges) offer(key []byte, retract bool) bool {
	d.offered++
	if d.offered <= maxUndeferred {
		return false
	}
	if d.buffer == nil {
		d.buffer = d.index.Space().NewSortBuffer()
	}
	change := spill.Entry{Tag: deferredInsert, Key: bytes.Clone(key)}
	if retract {
		change.Tag = deferredRetraction
	}
	d.buffer.Add(0, change)
	return true
}

// counting is an accumulator that keeps a count for each key.
type counting interface {
	// apply adds a weight other than 0 to the count of a key.
	apply(key []byte, weight int64) error
}

// flush applies the deferred changes in key order, except those that cancel out. Errors go to the index or its space.
func (d *deferredChanges) flush(to counting) {
	if d.buffer != nil {
		d.applySorted(to)
	}
	d.discard()
}

func (d *deferredChanges) applySorted(to counting) {
	var key []byte
	var weight int64
	for _, change := range d.buffer.All() {
		d.index.Meter.Tick()
		if weight != 0 && !bytes.Equal(change.Key, key) {
			d.index.Fail(to.apply(key, weight))
			weight = 0
		}
		key = change.Key
		weight += weightOf(change.Tag == deferredRetraction)
	}
	if weight != 0 {
		d.index.Fail(to.apply(key, weight))
	}
}

func (d *deferredChanges) discard() {
	if d.buffer != nil {
		spill.Free(d.buffer.Runs()...)
		d.buffer.Discard()
		d.buffer = nil
	}
	d.offered = 0
}
