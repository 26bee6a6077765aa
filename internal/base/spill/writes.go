package spill

import (
	"bytes"
	"iter"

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
