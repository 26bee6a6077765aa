package updater

import (
	"encoding/binary"
	"iter"
	"slices"

	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/internal/base/index"
)

// undoLog lists what the current call has overwritten in its maps. A long log spills to disk in chunks, so one call can
// clear a map of any size.
type undoLog struct {
	recent []byte
	chunks uint64
	older  index.Index // has each chunk under its number
}

const undoChunkBytes = 32 << 10

// undoEntry is an entry as it was before a change.
type undoEntry struct {
	inMap int // see Map.number
	key   []byte
	value []byte // empty if it did not exist
}

func chunkRow(n uint64) []byte { return binary.BigEndian.AppendUint64(nil, n) }

// add appends to the log, which spills to the same space as x.
func (l *undoLog) add(x *index.Index, e undoEntry) {
	l.recent = enc.AppendUvarint(l.recent, uint64(e.inMap))
	l.recent = enc.AppendBytes(l.recent, e.key)
	l.recent = enc.AppendBytes(l.recent, e.value)
	if len(l.recent) < undoChunkBytes {
		return
	}
	if l.chunks == 0 {
		l.older.Reset(x)
	}
	l.older.Part(0).Set(chunkRow(l.chunks), l.recent)
	l.chunks++
	l.recent = l.recent[:0]
}

// backward yields the entries, beginning with the last.
func (l *undoLog) backward() iter.Seq[undoEntry] {
	return func(yield func(undoEntry) bool) {
		if !yieldChunk(l.recent, yield) {
			return
		}
		for n := l.chunks; n > 0; n-- {
			chunk, _ := l.older.Part(0).Get(chunkRow(n - 1)) // if the read fails, so does the batch
			if !yieldChunk(chunk, yield) {
				return
			}
		}
	}
}

func yieldChunk(chunk []byte, yield func(undoEntry) bool) bool {
	var entries []undoEntry
	for r := enc.NewReader(chunk); len(r.Rest()) > 0; {
		entries = append(entries, undoEntry{inMap: int(r.Uvarint()), key: r.Bytes(), value: r.Bytes()})
	}
	for _, e := range slices.Backward(entries) {
		if !yield(e) {
			return false
		}
	}
	return true
}

func (l *undoLog) clear(x *index.Index) {
	l.recent = l.recent[:0]
	if l.chunks > 0 {
		l.chunks = 0
		l.older.Reset(x)
	}
}
