package accum

import (
	"github.com/tridentd/tridentd/internal/base/aggcell"
	"github.com/tridentd/tridentd/internal/base/aggfunc"
	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/internal/base/index"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/op/opstate"
)

// mode counts a group's entries, and ranks their sort keys by frequency. Its map has two sections, so that the first row
// always decides the result.
type mode struct {
	rows     opstate.Map
	deferred deferredChanges
	buf      []byte
}

// The first byte of a row of a mode.
const (
	// rankingRow is followed by the inverted frequency and the sort key. A key that occurs once has no such row.
	rankingRow = iota
	// entryRow is followed by an entry.
	entryRow
)

// rankingPrefix is the number of bytes that precede the sort key in a rankingRow.
const rankingPrefix = 1 + 8

func newMode(aggfunc.Call) Retracting { return &mode{rows: opstate.Map{Counted: true}} }

func (a *mode) Load(x *index.Index, id int, b []byte) error {
	a.rows.Open(x, id, b)
	a.deferred.open(x)
	return nil
}

func (a *mode) Add(entry, _ value.Value, retract bool) error {
	if entry.IsNull() {
		return nil
	}
	if a.rows.InTail(a.rowOf(entry.Bytes())) && a.deferred.offer(entry.Bytes(), retract) {
		return nil
	}
	return a.apply(entry.Bytes(), weightOf(retract))
}

func (a *mode) apply(entry []byte, weight int64) error {
	key := aggfunc.Entry(entry).Key()
	var frequency int64
	for e := range a.rows.WithPrefix(a.rowOf(key)) {
		frequency += e.Count
	}
	a.rank(key, frequency, -1)
	a.rank(key, frequency+weight, 1)
	a.rows.Add(a.rowOf(entry), weight)
	return nil
}

// rowOf returns the row of an entry, or the prefix of the rows of a sort key. It is valid until the next call of a method.
func (a *mode) rowOf(entry []byte) []byte {
	a.buf = append(append(a.buf[:0], entryRow), entry...)
	return a.buf
}

// rank adds or removes the rankingRow of a sort key.
func (a *mode) rank(key []byte, frequency, weight int64) {
	if frequency > 1 {
		a.buf = enc.AppendUint64(append(a.buf[:0], rankingRow), ^uint64(frequency))
		a.buf = append(a.buf, key...)
		a.rows.Add(a.buf, weight)
	}
}

func (a *mode) Result(dst []byte) ([]byte, error) {
	a.deferred.flush(a)
	best, found := a.rows.Front()
	if found && best.Key[0] == rankingRow {
		best, found = a.rows.AtOrAfter(a.rowOf(best.Key[rankingPrefix:]))
	}
	if !found {
		return aggcell.AppendCollect(dst, nil), nil
	}
	return aggcell.AppendCollect(dst, []value.Value{value.BytesOf(best.Key[1:])}), nil
}

func (a *mode) Save() []byte {
	a.deferred.flush(a)
	a.buf = a.rows.Save(a.buf[:0])
	return a.buf
}

func (a *mode) Clear() {
	a.deferred.discard()
	a.rows.Clear()
}
