package spill

import "github.com/tridentd/tridentd/state"

// SetBuilder fills a write set with writes that come in the order of their shards and keys. The set stays in memory
// while the pool is within its budget.
type SetBuilder struct {
	set     *state.WriteSet
	account Account
	bytes   int
	disk    *Writer // nil until the set has spilled
}

// NewSetBuilder returns a builder of a set that has no writes yet.
func (s *Space) NewSetBuilder(set *state.WriteSet, shards int) SetBuilder {
	set.Shards = make([][]state.Write, shards)
	return SetBuilder{set: set, account: s.Account()}
}

// Add appends a write. It keeps the memory of the key and the value.
func (b *SetBuilder) Add(shard int, w state.Write) {
	if b.disk != nil {
		b.disk.Add(shard, WriteEntry(w))
		return
	}
	b.set.Shards[shard] = append(b.set.Shards[shard], w)
	b.bytes += WriteBytes + WriteBytes/2 + len(w.Key) + len(w.Value) // the lists have spare room
	if b.account.Over(b.bytes) {
		b.spill()
	}
}

func (b *SetBuilder) spill() {
	b.disk = b.account.space.NewIndexedWriter()
	for shard, writes := range b.set.Shards {
		for _, w := range writes {
			b.disk.Add(shard, WriteEntry(w))
		}
	}
	clear(b.set.Shards)
	b.account.Release()
}

// Finish completes the set.
func (b *SetBuilder) Finish() {
	if b.disk == nil && !b.account.Keep(b.bytes) {
		b.spill()
	}
	if b.disk != nil {
		spilled := NewWrites(len(b.set.Shards))
		spilled.Add(b.disk.Flush())
		b.set.Spilled = spilled
	}
}

// Release returns the memory of the set to the pool, if it is no longer needed before the space is closed.
func (b *SetBuilder) Release() { b.account.Release() }
