package cache

import (
	"bytes"
	"encoding/binary"
	"slices"

	"github.com/cespare/xxhash/v2"
)

// valueLog is a hash table from keys to values that holds no pointers, so the garbage collector does not scan it.
//
// Entries are appended to a log. When the log is full, its live entries move to a new one, and the oldest are evicted if
// the budget does not let it grow. The bytes of a value are never overwritten, so readers may keep them.
type valueLog struct {
	log []byte
	// slots has open addressing. A slot holds the upper half of a key's hash, and the end of its entry's header in log.
	slots       []uint64
	filled      int   // slots that are not 0
	live, count int   // bytes and number of the entries that are not dead
	share       int64 // the bytes of the budget that this log may use
	evicting    bool  // the last move evicted entries
}

// An entry is a header, the key and the value. The header holds the key's length with two flags, and the value's length.
const (
	entryHeader = 8
	entryDead   = 1 << 31 // replaced or dropped
	entryAbsent = 1 << 30 // the key has no value

	slotBytes = 8
	// cachedOverhead is what an entry takes beyond its key and value.
	cachedOverhead = entryHeader + 2*slotBytes
	minLogBytes    = 512
	maxLogBytes    = 1 << 29
)

// logEntry returns the parts of the entry whose header starts at log[at].
func logEntry(log []byte, at int) (flags uint32, key, value []byte, end int) {
	flags = binary.LittleEndian.Uint32(log[at:])
	keyEnd := at + entryHeader + int(flags&(entryAbsent-1))
	end = keyEnd + int(binary.LittleEndian.Uint32(log[at+4:]))
	return flags, log[at+entryHeader : keyEnd], log[keyEnd:end:end], end
}

// appendEntry appends an entry. flags includes the length of the key.
func appendEntry(log []byte, flags uint32, key, value []byte) []byte {
	log = binary.LittleEndian.AppendUint32(log, flags)
	log = binary.LittleEndian.AppendUint32(log, uint32(len(value)))
	return append(append(log, key...), value...)
}

// home returns the slot at which the search for a hash starts.
func (l *valueLog) home(hash uint64) int { return int(hash >> 32 * uint64(len(l.slots)) >> 32) }

// find returns the slot of a key, and the start of its entry in the log. at is -1 if the key has no entry.
func (l *valueLog) find(hash uint64, key []byte) (slot, at int) {
	if len(l.slots) == 0 {
		return 0, -1
	}
	for slot = l.home(hash); l.slots[slot] != 0; {
		if word := l.slots[slot]; (word^hash)>>32 == 0 {
			at = int(uint32(word)) - entryHeader
			if _, k, _, _ := logEntry(l.log, at); bytes.Equal(k, key) {
				return slot, at
			}
		}
		slot++
		if slot == len(l.slots) {
			slot = 0
		}
	}
	return slot, -1
}

func (l *valueLog) get(b *Budget, hash uint64, key []byte) (value []byte, found bool) {
	_, at := l.find(hash, key)
	if at < 0 {
		return nil, false
	}
	flags, _, value, _ := logEntry(l.log, at)
	if flags&entryDead != 0 {
		return nil, false
	}
	if flags&entryAbsent != 0 {
		value = nil
	}
	if l.evicting && at < len(l.log)/4 { // moves a value that is in use away from the oldest part of the log
		l.put(b, hash, key, value)
	}
	return value, true
}

// sizeOf returns the length of a key's value; 0 if none is cached.
func (l *valueLog) sizeOf(hash uint64, key []byte) int {
	if _, at := l.find(hash, key); at >= 0 {
		if flags, _, value, _ := logEntry(l.log, at); flags&entryDead == 0 {
			return len(value)
		}
	}
	return 0
}

// put copies a key and its value, if the budget has room for them.
func (l *valueLog) put(b *Budget, hash uint64, key, value []byte) {
	slot, at := l.find(hash, key)
	if at >= 0 {
		l.kill(at)
	}
	if size := entryHeader + len(key) + len(value); !l.fits(size) {
		l.move(b, size)
		if !l.fits(size) {
			return
		}
		slot, _ = l.find(hash, key)
	}
	l.add(slot, hash, key, value)
}

func (l *valueLog) fits(size int) bool {
	return size <= cap(l.log)-len(l.log) && 4*(l.filled+1) <= 3*len(l.slots)
}

func (l *valueLog) add(slot int, hash uint64, key, value []byte) {
	flags := uint32(len(key))
	if value == nil {
		flags |= entryAbsent
	}
	if l.slots[slot] == 0 {
		l.filled++
	}
	l.slots[slot] = hash>>32<<32 | uint64(len(l.log)+entryHeader)
	l.log = appendEntry(l.log, flags, key, value)
	l.live, l.count = l.live+entryHeader+len(key)+len(value), l.count+1
}

// kill marks an entry as dead. Its slot stays, so that searches pass it.
func (l *valueLog) kill(at int) {
	if flags, _, _, end := logEntry(l.log, at); flags&entryDead == 0 {
		binary.LittleEndian.PutUint32(l.log[at:], flags|entryDead)
		l.live, l.count = l.live-(end-at), l.count-1
	}
}

func (l *valueLog) drop(hash uint64, key []byte) {
	if _, at := l.find(hash, key); at >= 0 {
		l.kill(at)
	}
}

// dropPrefixes forgets the keys that begin with any of the prefixes.
func (l *valueLog) dropPrefixes(prefixes [][]byte) {
	for at := 0; at < len(l.log); {
		_, key, _, end := logEntry(l.log, at)
		if slices.ContainsFunc(prefixes, func(p []byte) bool { return bytes.HasPrefix(key, p) }) {
			l.kill(at)
		}
		at = end
	}
}

// liveBytes is what the live entries take with their slots.
func (l *valueLog) liveBytes() int64 { return int64(l.live + 2*slotBytes*l.count) }

// move replaces the log with a new one, which is at most half full once an entry of size bytes has been added. It
// evicts the oldest entries if necessary. If the new entry exceeds the whole budget, move does nothing. If it exceeds
// only this shard's share, move empties the log.
func (l *valueLog) move(b *Budget, size int) {
	least := 2 * int64(size-entryHeader+cachedOverhead)
	if least > min(b.limit.Load(), maxLogBytes) {
		return
	}
	all := 2*l.liveBytes() + least
	was := *l
	*l = valueLog{share: b.resize(was.share, min(max(all, minLogBytes), maxLogBytes))}
	if l.share < least {
		l.share = b.resize(l.share, 0)
		return
	}
	l.evicting = l.share < all
	from := 0
	for ; 2*was.liveBytes()+least > l.share; _, _, _, from = logEntry(was.log, from) {
		was.kill(from)
	}
	// The share is divided between the slots and the log as the entries need it.
	slots, log := uint64(2*(was.count+1)), uint64(was.live+size)
	slots = uint64(l.share) * slots / (log + slots*slotBytes)
	l.slots, l.log = make([]uint64, slots), make([]byte, 0, uint64(l.share)-slots*slotBytes)
	l.addAll(was.log[from:])
}

// addAll adds the live entries of another log. They must fit, and their keys must be new.
func (l *valueLog) addAll(log []byte) {
	for from := 0; from < len(log); {
		flags, key, value, end := logEntry(log, from)
		from = end
		if flags&entryDead != 0 {
			continue
		}
		if flags&entryAbsent != 0 {
			value = nil
		}
		hash := xxhash.Sum64(key)
		slot, _ := l.find(hash, key)
		l.add(slot, hash, key, value)
	}
}
