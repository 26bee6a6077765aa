// Package lookup holds what the tasks of a plan.Lookup share in all languages.
package lookup

import (
	"github.com/tridentd/tridentd/internal/base/keytable"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/state"
)

// Cache remembers what one task has found for its keys, so that it reads and decodes each row once. The caller bounds
// its size by calling Reset. The zero value is empty.
type Cache[V any] struct {
	keys    keytable.Table
	entries []Entry[V] // by the number of the key

	// Scratch space of Expect.
	joined  []byte
	ends    []int
	numbers []int32
	added   [][]byte
}

// Entry is what a Cache has for a key.
type Entry[V any] struct {
	IsLoaded bool // the caller has set Value
	Value    V
}

// Reset forgets all keys.
func (c *Cache[V]) Reset() {
	c.keys.Reset()
	clear(c.entries)
	c.entries = c.entries[:0]
}

// Entry returns the entry of a key, which is valid until the next call of a method. A new one is zero.
func (c *Cache[V]) Entry(key []byte) *Entry[V] {
	n := int(c.keys.Number(key))
	if n == len(c.entries) {
		c.entries = append(c.entries, Entry[V]{})
	}
	return &c.entries[n]
}

// Expect adds the entries of keys that are about to be looked up, and prefetches the rows of the new ones. Finding a row
// in a large table misses the processor's cache several times, and this makes the misses of different keys overlap.
func (c *Cache[V]) Expect(keys [][]byte, rows state.Reader) {
	c.joined = c.joined[:0]
	c.ends = c.ends[:0]
	for _, key := range keys {
		c.joined = append(c.joined, key...)
		c.ends = append(c.ends, len(c.joined))
	}
	c.numbers = c.keys.NumberAll(c.numbers[:0], c.joined, c.ends)
	c.added = c.added[:0]
	for n := len(c.entries); n < c.keys.Len(); n++ {
		c.entries = append(c.entries, Entry[V]{})
		c.added = append(c.added, c.keys.Key(n))
	}
	if p, ok := rows.(plan.Prefetcher); ok {
		p.Prefetch(c.added)
	}
}
