package spill

import "iter"

// SortBuffer collects entries, and returns them sorted by part and key. Entries with equal keys keep their order. Unlike
// a Sorter, it stays in memory while its pool is within the budget.
type SortBuffer struct {
	account Account
	held    []partEntry
	bytes   int // the memory that the entries in held take
	runs    []*Run
	parts   int // one more than the highest part number
}

type partEntry struct {
	Entry
	part int
}

// partEntryBytes covers a partEntry, its place in the order, and the spare room of the list.
const partEntryBytes = 96

// NewSortBuffer returns an empty buffer.
func (s *Space) NewSortBuffer() *SortBuffer { return &SortBuffer{account: s.Account()} }

// Add adds an entry. It keeps the memory of the key and the value.
func (b *SortBuffer) Add(part int, e Entry) {
	b.held = append(b.held, partEntry{e, part})
	b.bytes += partEntryBytes + len(e.Key) + len(e.Value)
	b.parts = max(b.parts, part+1)
	if b.account.Over(b.bytes) {
		b.spill()
	}
}

// Pause says that nothing will be added for a while. If memory is short, the entries then spill however few they are.
func (b *SortBuffer) Pause() {
	if len(b.held) > 0 && (b.runs != nil || !b.account.Keep(b.bytes)) {
		b.spill()
	}
}

func (b *SortBuffer) spill() {
	b.runs = append(b.runs, b.account.space.WriteSorted(len(b.held), b.partOf, b.entry))
	b.held = nil
	b.bytes = 0
	b.account.Release()
}

func (b *SortBuffer) partOf(i int) int  { return b.held[i].part }
func (b *SortBuffer) entry(i int) Entry { return b.held[i].Entry }

// Runs returns all entries as sorted runs, oldest first, or nil if they are in memory.
func (b *SortBuffer) Runs() []*Run {
	if b.runs != nil {
		b.Pause()
	}
	return b.runs
}

// All yields the entries in order, with their parts. They stay valid. If it ends early, the space has failed.
func (b *SortBuffer) All() iter.Seq2[int, Entry] {
	runs := b.Runs()
	if runs == nil {
		return inOrder(len(b.held), b.partOf, b.entry)
	}
	return func(yield func(int, Entry) bool) {
		for part := range b.parts {
			for c := b.account.space.Sorted(runs, part); c.Next(); {
				if !yield(part, c.Entry) {
					return
				}
			}
		}
	}
}

// Discard empties the buffer, and returns its memory to the pool.
func (b *SortBuffer) Discard() {
	b.account.Release()
	*b = SortBuffer{account: b.account}
}
