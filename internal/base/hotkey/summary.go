package hotkey

import (
	"bytes"
	"cmp"
	"math"
	"slices"
	"time"
)

const (
	// counters is the number of keys in a summary. A count misses at most one in that many of all rows.
	counters = 32

	// minRows is the number of recent rows below which no key is hot.
	minRows = 500
	// maxError is the largest standard error of a fraction that is reported.
	maxError = 0.03
	// minFraction is the fraction of the rows from which a key can be hot.
	minFraction = 0.2

	// If at most fewKeys keys have nearlyAll rows, a hot one must have minLead times the mean of the others. Among
	// three or more keys, aboutHalf of the rows is enough.
	fewKeys   = 8
	nearlyAll = 0.95
	minLead   = 3
	aboutHalf = 0.45
)

// summary counts the most frequent keys of one exchange. It uses the algorithm Space-Saving (Metwally, Agrawal and
// El Abbadi, 2005), with weights that decay.
type summary struct {
	keys    []counter
	rows    float64   // the sum of the weights of all samples
	squares float64   // the sum of their squares
	at      time.Time // when they had those weights
}

type counter struct {
	hash uint64
	key  []byte // nil if it has been forgotten
	// rows counts the key since it got the counter. Before that it had at most missed rows.
	rows, missed float64
}

// age lets the weights decay until now.
func (s *summary) age(now time.Time) {
	if !now.After(s.at) {
		return
	}
	factor := math.Exp2(-float64(now.Sub(s.at)) / float64(HalfLife))
	for i := range s.keys {
		s.keys[i].rows *= factor
		s.keys[i].missed *= factor
	}
	s.rows *= factor
	s.squares *= factor * factor
	s.at = now
}

func (s *summary) add(next sample) {
	rows := float64(next.rows)
	s.rows += rows
	s.squares += rows * rows
	c := s.counterFor(next.hash)
	c.rows += rows
	if c.key == nil {
		c.key = bytes.Clone(next.key)
	}
}

// counterFor returns the counter of a key. A new key takes that of the least frequent one if none is free.
func (s *summary) counterFor(hash uint64) *counter {
	var least *counter
	for i := range s.keys {
		c := &s.keys[i]
		if c.hash == hash {
			return c
		}
		if least == nil || c.rows+c.missed < least.rows+least.missed {
			least = c
		}
	}
	if len(s.keys) < counters {
		s.keys = append(s.keys, counter{hash: hash})
		return &s.keys[len(s.keys)-1]
	}
	*least = counter{hash: hash, missed: least.rows + least.missed}
	return least
}

// finding returns the most frequent key if it is hot. It sorts the counters.
func (s *summary) finding() (_ Finding, hot bool) {
	worstError := math.Sqrt(s.squares) / s.rows / 2 // that of the fraction 1/2
	if s.rows < minRows || worstError > maxError {
		return Finding{}, false
	}
	slices.SortFunc(s.keys, func(a, b counter) int { return cmp.Compare(b.rows, a.rows) })
	first := s.keys[0]
	if first.key == nil || first.rows < minFraction*s.rows || s.isEvenlySpread() {
		return Finding{}, false
	}
	return Finding{Key: valuesOf(first.key), Fraction: min(first.rows/s.rows, 1), Alone: len(s.keys) == 1}, true
}

// isEvenlySpread reports whether a few keys share nearly all rows, and the first is not far ahead of the others. The
// counters must be sorted.
func (s *summary) isEvenlySpread() bool {
	first := s.keys[0].rows
	var sum float64
	for others, c := range s.keys[:min(len(s.keys), fewKeys)] {
		sum += c.rows
		if sum >= nearlyAll*s.rows {
			hasHalf := others >= 2 && first >= aboutHalf*s.rows
			return !hasHalf && first*float64(others) < minLead*(sum-first)
		}
	}
	return false
}
