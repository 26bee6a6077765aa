package index

import (
	"bytes"
	"slices"
	"sort"
)

// A Stepper finds the neighbours of rows, like the first step of a scan. A scan passes over each row that an uncommitted
// batch has deleted, so repeatedly taking the first row of a queue would be quadratic. A Stepper remembers the long runs
// of deleted rows that it has passed, and jumps over them. No result depends on what it remembers.
type Stepper struct {
	rows   *Rows
	prefix []byte
	gaps   []Span // have no rows; sorted, and they do not overlap
	row    []byte
}

const (
	// minGapRows is the least number of deleted rows that are worth remembering.
	minGapRows = 8
	// A Stepper forgets its gaps when it has maxGaps.
	maxGaps = 1024
)

// Reset makes s find the selected key's rows that begin with a prefix. Call it whenever another key is selected.
func (s *Stepper) Reset(rows *Rows, prefix []byte) {
	s.rows = rows
	s.prefix = prefix
	s.gaps = s.gaps[:0]
}

// Next returns the first row that is not less than from, which begins with the prefix. The row is nil if there is none.
// The results are valid until the next call of any method of s or of the rows.
func (s *Stepper) Next(from []byte) (row, value []byte) {
	c := s.rows.start(s.prefix, from)
	lead := len(s.rows.prefix)
	steps := 0
	for ; ; steps++ {
		if i := s.firstEndingAfter(c.key[lead:]); i < len(s.gaps) && s.gaps[i].Has(c.key[lead:]) {
			c.key = append(c.key[:lead], s.gaps[i].To...)
			continue
		}
		found, stored := s.rows.first(c.key)
		if !c.moveTo(found) {
			break
		}
		if c.load(stored) {
			row, value = s.keep(c.row), c.value
			break
		}
		c.key = append(c.key, 0)
	}
	if steps >= minGapRows {
		s.addGap(from, c.key[lead:])
	}
	s.rows.release(c.key)
	return row, value
}

// Previous is like Next for the last row that is less than to.
func (s *Stepper) Previous(to []byte) (row, value []byte) {
	c := s.rows.start(s.prefix, to)
	lead := len(s.rows.prefix)
	steps := 0
	for ; ; steps++ {
		if i := s.firstStartingFrom(c.key[lead:]) - 1; i >= 0 && bytes.Compare(c.key[lead:], s.gaps[i].To) <= 0 {
			c.key = append(c.key[:lead], s.gaps[i].From...)
			continue
		}
		found, stored := s.rows.last(c.key)
		if !c.moveTo(found) {
			break
		}
		if c.load(stored) {
			row, value = s.keep(c.row), c.value
			c.key = append(c.key, 0) // the gap begins after the row
			break
		}
	}
	if steps >= minGapRows {
		s.addGap(c.key[lead:], to)
	}
	s.rows.release(c.key)
	return row, value
}

// Inserted must be called with each row that is added after Reset.
func (s *Stepper) Inserted(row []byte) {
	i := s.firstEndingAfter(row)
	if i == len(s.gaps) || !s.gaps[i].Has(row) {
		return
	}
	split := s.gaps[i]
	s.gaps = slices.Delete(s.gaps, i, i+1)
	s.addGap(split.From, row)
	s.addGap(append(slices.Clip(row), 0), split.To)
}

func (s *Stepper) keep(row []byte) []byte {
	s.row = append(s.row[:0], row...)
	return s.row
}

func (s *Stepper) firstEndingAfter(row []byte) int {
	return sort.Search(len(s.gaps), func(i int) bool { return s.gaps[i].EndsAfter(row) })
}

func (s *Stepper) firstStartingFrom(row []byte) int {
	return sort.Search(len(s.gaps), func(i int) bool { return bytes.Compare(s.gaps[i].From, row) >= 0 })
}

// addGap remembers a span without rows, and merges it with the gaps that it overlaps.
func (s *Stepper) addGap(from, to []byte) {
	if bytes.Compare(from, to) >= 0 {
		return
	}
	if len(s.gaps) == maxGaps {
		s.gaps = s.gaps[:0]
	}
	first, end := s.firstEndingAfter(from), s.firstStartingFrom(to)
	if first < end && s.gaps[first].Has(from) {
		from = s.gaps[first].From
	}
	if first < end && s.gaps[end-1].Has(to) {
		to = s.gaps[end-1].To
	}
	s.gaps = slices.Replace(s.gaps, first, end, Span{From: bytes.Clone(from), To: bytes.Clone(to)})
}
