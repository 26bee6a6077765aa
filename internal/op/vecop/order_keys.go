package vecop

import (
	"slices"

	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/plan/roworder"
)

// orderKeys makes the order keys of the rows that one path sends to an operator or a sink. It is nil if they need none.
type orderKeys struct {
	site
	to     *roworder.Step
	from   *roworder.Step // of the operator before the stage; may be nil
	branch int64          // numbers the task's paths that have order keys, depth first
	key    []byte
}

func newOrderKeys(at site, to *roworder.Step) *orderKeys {
	if !to.TakesKeys() {
		return nil
	}
	t := at.t
	t.orderedPaths++
	return &orderKeys{site: at, to: to, from: t.ordering.operators[t.stage.After], branch: t.orderedPaths}
}

// sorts reports whether the rows are sorted by their keys.
func (k *orderKeys) sorts() bool { return k != nil && k.to.Sorts }

// carries reports whether the rows must contain their keys.
func (k *orderKeys) carries() bool { return k != nil && k.to.Carries }

// of returns the key of row i. It is valid until the next call.
func (k *orderKeys) of(i int32) []byte {
	record := k.f.records[i]
	k.key = roworder.AppendNumber(k.appendInput(k.key[:0], record), k.branch)
	if k.f != k.t.root { // the record can have several rows
		first, _ := slices.BinarySearch(k.f.records, record)
		k.key = roworder.AppendNumber(k.key, int64(i)-int64(first))
	}
	return k.key
}

// appendInput appends the key of a record of the task's block.
func (k *orderKeys) appendInput(dst []byte, record int32) []byte {
	t := k.t
	r := &t.records[record]
	switch s := t.feeder; {
	case s == nil:
		return roworder.AppendRecord(dst, t.rangeIndex, r.Offset)
	case s.inherited.len() > 0:
		return append(dst, s.inherited.at(int(record))...)
	case k.from != nil && k.from.Emits.ByTime() && len(s.times) > 0:
		dst = roworder.AppendResult(dst, t.tc.Stage, s.times[record])
		dst = roworder.AppendOperatorOrigin(dst, s.exchange.Name, r.Key)
	default:
		dst = roworder.AppendTask(dst, t.tc.Stage, t.tc.Shard)
	}
	return roworder.AppendNumber(dst, r.Offset)
}

// note adds the key of row i to a list, if the batch sorts the rows.
func (k *orderKeys) note(l *keyList, i int32) {
	if k != nil { // this much is inlined
		k.noteIfSorted(l, i)
	}
}

func (k *orderKeys) noteIfSorted(l *keyList, i int32) {
	if k.sorts() {
		l.add(k.of(i))
	}
}

// inheritOrigin notes the order key of the next row of an as-of lookup, whose origin follows its fields. It has none if
// no step needed one when it began to wait.
func (s *asOfStage) inheritOrigin(key, fields []byte, at int64) (err error) {
	origin := fields
	for range s.carried[0] {
		if _, origin, err = value.ViewBinary(origin); err != nil {
			return err
		}
	}
	s.orderKey = roworder.AppendResult(s.orderKey[:0], s.t.tc.Stage, at)
	if len(origin) == 0 {
		s.orderKey = roworder.AppendUnknownOrigin(s.orderKey, s.exchange.Name, key)
	}
	s.orderKey = roworder.AppendNumber(append(s.orderKey, origin...), *s.next)
	return nil
}

// keyList holds order keys.
type keyList struct {
	data []byte
	ends []int
}

func (l *keyList) len() int { return len(l.ends) }

func (l *keyList) add(key []byte) {
	l.data = append(l.data, key...)
	l.ends = append(l.ends, len(l.data))
}

func (l *keyList) start(n int) int {
	if n == 0 {
		return 0
	}
	return l.ends[n-1]
}

func (l *keyList) at(n int) []byte { return l.data[l.start(n):l.ends[n]] }

// truncate keeps at most the first n keys.
func (l *keyList) truncate(n int) {
	if n < len(l.ends) {
		l.data = l.data[:l.start(n)]
		l.ends = l.ends[:n]
	}
}
