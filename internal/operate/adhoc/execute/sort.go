package execute

import (
	"bytes"
	"errors"
	"math"
	"math/bits"

	"github.com/tridentd/tridentd/internal/base/keysort"
	"github.com/tridentd/tridentd/internal/base/spill"
	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/compile/algebra"
)

const (
	keepAll    = math.MaxInt64
	aSortedRow = "a row that it sorts"
)

// sorter sorts entries by key, in memory as far as they fit. Entries with equal keys keep their order.
type sorter struct {
	account
	keep int64 // only so many of the first entries are needed

	data    []byte
	entries []sortEntry
	order   []uint64 // after sort, the positions in entries, in the bits of mask
	mask    uint64
	runs    []*spill.Run
	// If hasBound is set, bound is the key of the last entry that truncate has kept. Greater keys are not needed.
	bound    []byte
	hasBound bool
}

// sortEntry is an entry in sorter.data.
type sortEntry struct {
	key, value, end int
	tag             byte
}

const sortEntryBytes = 40 // with its element of sorter.order

func (c *compiler) newSorter() *sorter { return &sorter{account: c.account()} }

// reset empties the sorter.
func (s *sorter) reset(keep int64) {
	s.clear()
	s.keep = keep
	s.runs = nil
	s.hasBound = false
}

func (s *sorter) clear() {
	s.data = s.data[:0]
	s.entries = s.entries[:0]
	s.order = s.order[:0]
	if s.release() {
		s.data = nil
		s.entries = nil
		s.order = nil
	}
}

// wants reports whether an entry with the given key can be among those that are kept.
func (s *sorter) wants(key []byte) bool {
	return !s.hasBound || bytes.Compare(key, s.bound) < 0 || isCut(s.bound) && bytes.HasPrefix(key, s.bound)
}

// add copies an entry.
func (s *sorter) add(e spill.Entry) error {
	wide := isWide(e)
	if wide {
		var err error
		if e, err = s.run.wideFile().store(e); err != nil {
			return err
		}
	}
	s.append(e)
	const minTruncated = 256
	n := int64(len(s.entries))
	if n/2 >= s.keep && (n >= minTruncated || wide || len(s.data) >= smallBuffer/2) {
		s.truncate()
	}
	if s.fits(cap(s.data) + sortEntryBytes*cap(s.entries)) {
		return nil
	}
	return s.spill()
}

func (s *sorter) append(e spill.Entry) {
	at := len(s.data)
	s.data = append(append(s.data, e.Key...), e.Value...)
	s.entries = append(s.entries, sortEntry{key: at, value: at + len(e.Key), end: len(s.data), tag: e.Tag})
}

func (s *sorter) entry(word uint64) spill.Entry {
	e := &s.entries[word&s.mask]
	return spill.Entry{Tag: e.tag, Key: s.data[e.key:e.value], Value: s.data[e.value:e.end]}
}

// sort returns the order of the entries in memory that are needed.
func (s *sorter) sort() []uint64 {
	if n := len(s.entries); len(s.order) != n {
		s.order, s.mask = s.order[:0], 1<<bits.Len(uint(n))-1
		for i := range n {
			s.order = append(s.order, uint64(i))
		}
		keysort.Sort(s.order, s.mask, func(word uint64) []byte { return s.entry(word).Key })
	}
	if int64(len(s.order)) <= s.keep {
		return s.order
	}
	last, next := s.entry(s.order[s.keep-1]).Key, s.entry(s.order[s.keep]).Key
	if isCut(last) && bytes.Equal(last, next) { // it is not known yet which of them is needed
		s.keep = keepAll
		return s.order
	}
	return s.order[:s.keep]
}

// truncate drops the entries that are not needed.
func (s *sorter) truncate() {
	var kept sorter
	for _, word := range s.sort() {
		kept.append(s.entry(word))
	}
	last := kept.entries[len(kept.entries)-1]
	s.bound = append(s.bound[:0], kept.data[last.key:last.value]...)
	s.hasBound = true
	s.data = append(s.data[:0], kept.data...)
	s.entries = append(s.entries[:0], kept.entries...)
	s.order = s.order[:0]
}

func (s *sorter) spill() error {
	w := s.run.space().NewWriter()
	for _, word := range s.sort() {
		w.Add(0, s.entry(word))
	}
	s.runs = append(s.runs, w.Flush())
	s.release()
	s.data = nil
	s.entries = nil
	s.order = nil
	return s.run.space().Err()
}

// each passes the entries to take, in order. It may be called again, also from take.
func (s *sorter) each(parts entryParts, take func(spill.Entry) error) error {
	if s.run.wide == nil {
		return s.eachSorted(take)
	}
	r := restorer{file: s.run.wide, parts: parts, take: take, memory: account{run: s.run}}
	defer r.memory.close()
	if err := s.eachSorted(r.add); err != nil {
		return err
	}
	return r.flush()
}

// eachSorted is each with stubs in place of the wide entries.
func (s *sorter) eachSorted(take func(spill.Entry) error) error {
	if len(s.runs) == 0 {
		for _, word := range s.sort() {
			if err := take(s.entry(word)); err != nil {
				return err
			}
		}
		return nil
	}
	if len(s.entries) > 0 {
		if err := s.spill(); err != nil {
			return err
		}
	}
	merging := account{run: s.run}
	defer merging.close()
	if err := merging.pin(2*s.run.space().Piece(), "the rows that it merges"); err != nil {
		return err
	}
	s.runs = spill.Reduce(s.runs, 0)
	cursor := s.run.space().Sorted(s.runs, 0)
	for cursor.Next() {
		if err := take(cursor.Entry); err != nil {
			return err
		}
	}
	return cursor.Err()
}

// sort is the operator of an order that its input does not have, or has only in the leading columns.
type sort struct {
	in     *rows
	order  []algebra.Sort
	by     []*vec.Column
	values []*vec.Column
	keep   func() int64
	sorter *sorter
	out    *buffer

	added            int64
	key, row, leader []byte  // leader has the sorted columns of the last row
	scratch          account // of those three
	enough           error
}

// ordered returns the operator of a node, with its rows in the order of w. keep returns how many of the first rows are
// needed, and is not 0.
func (c *compiler) ordered(n *node, need []id, w want, keep func() int64) *rows {
	need = algebra.Distinct(need...)
	in := c.build(n, among(n, need, algebra.Sorted(w.order)), w)
	if in.sorted == len(w.order) {
		return in
	}
	if n.Op == algebra.View {
		c.note(n, "sorted")
	}
	s := &sort{
		in: in, order: w.order, by: in.all(algebra.Sorted(w.order)), values: in.all(need), keep: keep, scratch: c.account(),
		sorter: c.newSorter(), out: c.newBuffer(n, need), enough: errors.New("no further row can be among the first"),
	}
	return &rows{frame: s.out.frame, run: s.run}
}

func (s *sort) run(emit consumer) error {
	s.added = 0
	s.sorter.reset(s.keep())
	defer s.sorter.clear()
	if err := s.in.run(s.add); err != nil && !errors.Is(err, s.enough) {
		return err
	}
	if s.scratch.release() {
		s.key = nil
		s.row = nil
		s.leader = nil
	}
	return s.out.emitAll(s.sorter, emit)
}

func (s *sort) add(sel []int32) error {
	sorted := s.in.sorted
	if err := s.scratch.pin(widest(sel, s.by, s.by[:sorted], s.values), aSortedRow); err != nil {
		return err
	}
	for _, i := range sel {
		s.key = appendSortKey(s.key[:0], s.by[:sorted], s.order, i)
		if sorted > 0 && !bytes.Equal(s.key, s.leader) {
			if s.added >= s.sorter.keep {
				return s.enough
			}
			s.leader = append(s.leader[:0], s.key...)
		}
		s.key, s.added = appendSortKey(s.key, s.by[sorted:], s.order[sorted:], i), s.added+1
		if s.in.storedKey != nil {
			s.key = append(s.key, s.in.storedKey(i)...)
		}
		if !s.sorter.wants(s.key) {
			continue
		}
		s.row = vec.AppendRow(s.row[:0], s.values, int(i))
		if err := s.sorter.add(spill.Entry{Key: s.key, Value: s.row}); err != nil {
			return err
		}
	}
	return s.out.run.progress(len(sel))
}
