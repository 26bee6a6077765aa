package spill

import (
	"bytes"
	"iter"
	"sync"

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
	// Disposable says that only the commit still reads the writes, so it may call FreeShard as it proceeds.
	Disposable bool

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

// ShardBytes returns the size of a shard's writes on disk.
func (s *Writes) ShardBytes(shard int) (size int64) {
	for _, r := range s.shards[shard] {
		from, to := r.span(shard)
		for _, b := range r.blocks[from:to] {
			size += int64(b.size)
		}
	}
	return size
}

// FreeShard frees the runs that have only writes of the given shard. Other shards may be read and freed concurrently.
func (s *Writes) FreeShard(shard int) {
	var own []*Run
	for _, r := range s.shards[shard] {
		if from, to := r.span(shard); to-from == len(r.blocks) {
			own = append(own, r)
		}
	}
	Free(own...)
}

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
		runs := disk.Runs(shard)
		if followEachOther(runs, shard) {
			return eachWriteInTurn(runs, shard, take)
		}
		c := Scan(runs, shard)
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

// followEachOther reports whether a part of indexed runs is in key order if the runs are read one after the other. Each
// run must have entries in that part.
func followEachOther(runs []*Run, part int) bool {
	for i := 1; i < len(runs); i++ {
		_, end := runs[i-1].span(part)
		start, _ := runs[i].span(part)
		if bytes.Compare(runs[i-1].upperBound(end-1), runs[i].lowerBound(start)) >= 0 {
			return false
		}
	}
	return true
}

// windows holds the buffers of eachWriteInTurn, which a commit calls for each shard of each state.
var windows = sync.Pool{New: func() any { return new([]byte) }}

// eachWriteInTurn is EachWrite for runs that need no merge.
func eachWriteInTurn(runs []*Run, part int, take func(state.Write) error) error {
	const readAhead = 4 * maxBlock
	buffer := windows.Get().(*[]byte)
	defer windows.Put(buffer)
	for _, r := range runs {
		from, to := r.span(part)
		window := runWindow{Run: r.space.borrow(r.blocks[from:to]), data: (*buffer)[:0]}
		for at := range window.blocks {
			entries, err := window.readBlock(nil, at, readAhead)
			for len(entries) > 0 && err == nil {
				var e Entry
				entries = e.Decode(entries)
				err = take(e.Write())
			}
			if err != nil {
				return err
			}
		}
		*buffer = window.data
	}
	return nil
}
