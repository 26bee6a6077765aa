package pebblestate

import (
	"bytes"
	"io"
	"slices"
	"sync"

	"github.com/cockroachdb/pebble/v2"

	"github.com/tridentd/tridentd/internal/base/aggcell"
)

// mergerName is stored with every SSTable, and Pebble opens a database only with the merger that wrote it. Any change
// to the results of aggcell.Merge needs a new name and a new format version. A new kind of operand needs only a new
// semantics version, whose ledger entries older builds refuse.
const mergerName = "tridentd.agg.v1"

// mergeFunc appends to dst the combination of an older and a newer value. It must be associative: Pebble merges
// operands in any grouping, though always in order.
type mergeFunc func(dst, older, newer []byte) ([]byte, error)

func newMerger(f mergeFunc) *pebble.Merger {
	return &pebble.Merger{
		Name: mergerName,
		Merge: func(_, value []byte) (pebble.ValueMerger, error) {
			m, ok := mergers.Get().(*valueMerger)
			if !ok {
				m = &valueMerger{}
			}
			m.merge = f
			m.acc = append(m.acc[:0], value...)
			return m, nil
		},
	}
}

// mergers is a pool of valueMergers. A compaction needs one for each key that has several operands.
var mergers sync.Pool

// maxKeptMerger limits the buffers of a pooled merger, in bytes.
const maxKeptMerger = 64 << 10

// longValue is the size from which a value is not merged with much smaller operands one by one.
const longValue = 64 << 10

// valueMerger merges operands as they arrive. Each merge reads acc and writes spare, and then swaps the two.
//
// A long list is set aside until the operands after it have grown to half its size. Each byte is thus copied a
// logarithmic number of times.
type valueMerger struct {
	merge      mergeFunc
	acc, spare []byte
	aside      [][]byte // folded operands that came before those of acc, the longest first
	backwards  bool     // operands come newest first; Pebble keeps to one direction
}

func (m *valueMerger) MergeNewer(value []byte) error { return m.add(value, false) }

func (m *valueMerger) MergeOlder(value []byte) error { return m.add(value, true) }

func (m *valueMerger) add(value []byte, backwards bool) error {
	m.backwards = backwards
	if len(m.acc) >= max(longValue, 2*len(value)) {
		m.aside = append(m.aside, m.acc)
		m.acc = bytes.Clone(value)
		return nil
	}
	err := m.fold(m.acc, value)
	for err == nil && len(m.aside) > 0 && len(m.aside[len(m.aside)-1]) < 2*len(m.acc) {
		err = m.takeBack()
	}
	return err
}

// takeBack merges what was set aside last into acc.
func (m *valueMerger) takeBack() error {
	last := len(m.aside) - 1
	value := m.aside[last]
	m.aside = slices.Delete(m.aside, last, last+1)
	return m.fold(value, m.acc)
}

// fold makes acc the combination of two values, given in the order in which they came.
func (m *valueMerger) fold(first, second []byte) error {
	if m.backwards {
		first, second = second, first
	}
	out, err := m.merge(m.spare[:0], first, second)
	if err != nil {
		return err
	}
	m.acc, m.spare = out, m.acc
	return nil
}

// Finish returns the value, which Pebble uses until it closes the merger.
func (m *valueMerger) Finish(includesBase bool) (_ []byte, _ io.Closer, err error) {
	for len(m.aside) > 0 {
		if err := m.takeBack(); err != nil {
			return nil, nil, err
		}
	}
	if includesBase { // the key may have only operands
		if m.acc, err = aggcell.Folded(m.acc); err != nil {
			return nil, nil, err
		}
	}
	return m.acc, m, nil
}

// Close implements io.Closer.
func (m *valueMerger) Close() error {
	if m.merge == nil {
		return nil // already closed: it may have been reused
	}
	m.merge = nil
	if cap(m.acc)+cap(m.spare) <= maxKeptMerger {
		mergers.Put(m)
	}
	return nil
}
