package spill

import (
	"bytes"
	"iter"
	"slices"
	"sort"

	"github.com/tridentd/tridentd/state"
)

// WriteEntry returns a write as an entry, whose tag is its operation.
func WriteEntry(w state.Write) Entry { return Entry{Tag: byte(w.Op), Key: w.Key, Value: w.Value} }

// Write is the inverse of WriteEntry.
func (e Entry) Write() state.Write {
	if state.Op(e.Tag) == state.Delete {
		e.Value = nil
	}
	return state.Write{Op: state.Op(e.Tag), Key: e.Key, Value: e.Value}
}

// WriteBytes is the size of a state.Write.
const WriteBytes = 56

// Writes is a write set on disk. It implements state.Spilled.
type Writes struct {
	shards        [][]*Run
	writes, bytes int64
}

// NewWrites returns a set without writes.
func NewWrites(shards int) *Writes { return &Writes{shards: make([][]*Run, shards)} }

// Add adds an indexed run of writes, whose parts are their shards. It shares no key with the other runs.
func (s *Writes) Add(r *Run) {
	for _, shard := range r.Parts() {
		s.shards[shard] = append(s.shards[shard], r)
	}
	s.writes, s.bytes = s.writes+r.entries, s.bytes+r.bytes
}

// Include adds the runs of another set.
func (s *Writes) Include(more *Writes) {
	for shard, runs := range more.shards {
		s.shards[shard] = append(s.shards[shard], runs...)
	}
	s.writes, s.bytes = s.writes+more.writes, s.bytes+more.bytes
}

// Runs returns the runs that have writes of a shard.
func (s *Writes) Runs(shard int) []*Run { return s.shards[shard] }

// Size implements state.Spilled.
func (s *Writes) Size() (writes, bytes int64) { return s.writes, s.bytes }

// Pieces implements state.Spilled.
func (s *Writes) Pieces(shard int) iter.Seq2[[]state.Write, error] {
	return Pieces(s.shards[shard], shard)
}

// Find implements state.Spilled. The result is a copy.
func (s *Writes) Find(shard int, key []byte) (state.Write, bool, error) {
	for _, r := range s.shards[shard] {
		if e, found, err := r.Get(shard, key); found || err != nil {
			e.Key, e.Value = bytes.Clone(e.Key), bytes.Clone(e.Value)
			return e.Write(), found, err
		}
	}
	return state.Write{}, false, nil
}

// Pieces yields the writes in a part of a few sorted runs in key order, some at a time.
func Pieces(runs []*Run, part int) iter.Seq2[[]state.Write, error] {
	return func(yield func([]state.Write, error) bool) {
		var piece []state.Write
		c, size := Merge(runs, part), 0
		for c.Next() {
			size = size + len(c.Key) + len(c.Value) + WriteBytes
			piece = append(piece, c.Write())
			if size < min(runs[0].space.pool.piece, 2*maxBlock) {
				continue
			}
			if !yield(piece, nil) {
				return
			}
			piece, size = make([]state.Write, 0, len(piece)), 0
		}
		if err := c.Err(); err != nil {
			yield(nil, err)
		} else if len(piece) > 0 {
			yield(piece, nil)
		}
	}
}

// EachWrite calls take with the writes of a shard in key order, until it fails. A write is valid only during the call,
// which saves the memory that WriteSet.Pieces allocates for a set on disk.
func EachWrite(set *state.WriteSet, shard int, take func(state.Write) error) error {
	if disk, ok := set.Spilled.(*Writes); ok {
		c := Scan(disk.Runs(shard), shard)
		for c.Next() {
			if err := take(c.Write()); err != nil {
				return err
			}
		}
		return c.Err()
	}
	for writes, err := range set.Pieces(shard) {
		for i := 0; i < len(writes) && err == nil; i++ {
			err = take(writes[i])
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// Seeker finds writes in one part of an indexed run. It keeps the last few blocks that it has read, so keys near those of
// a few positions cost little. Its results are never modified. After a read error it finds nothing, and the space has failed.
type Seeker struct {
	run      *Run
	from, to int           // the blocks of the part
	recent   []loadedBlock // the latest first
	last     int           // the position of the latest search in that block
}

type loadedBlock struct {
	number int
	writes []state.Write
}

// recentBlocks suffices for an operator that moves a few cursors through two maps.
const recentBlocks = 4

// Seeker returns a seeker of a part.
func (r *Run) Seeker(part int) *Seeker {
	from, to := r.span(part)
	return &Seeker{run: r, from: from, to: to}
}

// Seek returns the first write whose key is not less than key, or nil. The write is valid until the next call.
func (s *Seeker) Seek(key []byte) *state.Write {
	if w := s.step(key); w != nil {
		return w
	}
	for at := s.run.firstEndingFrom(s.from, s.to, key); at < s.to; at++ {
		if writes, i := s.search(at, key); i < len(writes) || len(writes) == 0 {
			return writeAt(writes, i)
		}
	}
	return nil
}

// step returns the result of Seek if that is the latest one or the write after it, as it is during a scan.
func (s *Seeker) step(key []byte) *state.Write {
	if s.last == 0 {
		return nil
	}
	writes := s.recent[0].writes
	for i := s.last; i < min(s.last+2, len(writes)); i++ {
		if bytes.Compare(key, writes[i].Key) <= 0 && bytes.Compare(writes[i-1].Key, key) < 0 {
			s.last = i
			return &writes[i]
		}
	}
	return nil
}

// SeekBefore is Seek for the last write whose key is less than key.
func (s *Seeker) SeekBefore(key []byte) *state.Write {
	for n := sort.Search(s.to-s.from, func(i int) bool { return bytes.Compare(s.run.firsts[s.from+i], key) >= 0 }); n > 0; n-- {
		if writes, i := s.search(s.from+n-1, key); i > 0 || len(writes) == 0 {
			return writeAt(writes, i-1)
		}
	}
	return nil
}

// writeAt returns nil for a block that could not be read.
func writeAt(writes []state.Write, i int) *state.Write {
	if len(writes) == 0 {
		return nil
	}
	return &writes[i]
}

// search returns the writes of a block, and the position of the first whose key is not less than key.
func (s *Seeker) search(block int, key []byte) (writes []state.Write, _ int) {
	i := slices.IndexFunc(s.recent, func(b loadedBlock) bool { return b.number == block })
	if i < 0 {
		if len(s.recent) < recentBlocks {
			s.recent = append(s.recent, loadedBlock{})
			s.recent[len(s.recent)-1].writes = make([]state.Write, 0, cap(s.recent[0].writes)) // blocks are of similar size
		}
		i = len(s.recent) - 1
		entries, _ := s.run.read(s.run.blocks[block]) // the space has the error
		for writes = s.recent[i].writes[:0]; len(entries) > 0; {
			var e Entry
			entries = e.Decode(entries)
			writes = append(writes, e.Write())
		}
	} else {
		writes = s.recent[i].writes
	}
	copy(s.recent[1:], s.recent[:i])
	s.recent[0] = loadedBlock{block, writes}
	s.last = sort.Search(len(writes), func(i int) bool { return bytes.Compare(writes[i].Key, key) >= 0 })
	return writes, s.last
}
