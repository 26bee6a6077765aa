package ttl

import (
	"encoding/binary"
	"math"

	"github.com/tridentd/tridentd/internal/base/keytable"
	"github.com/tridentd/tridentd/internal/base/spill"
	"github.com/tridentd/tridentd/internal/op/opstate"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/txstate"
)

// Span holds the earliest and the latest event time of some values.
type Span struct{ First, Last int64 }

// Extend includes a time that is less than ttl away from the span, and reports whether it has.
func (s *Span) Extend(at, ttl int64) bool {
	if at >= opstate.Plus(s.Last, ttl) || opstate.Plus(at, ttl) <= s.First {
		return false
	}
	s.First, s.Last = min(s.First, at), max(s.Last, at)
	return true
}

// Times holds the Span of each group of a task, by the groups' numbers.
type Times []Span

// Note takes the time of a value of group n.
func (t *Times) Note(n int, at int64) {
	for len(*t) <= n {
		*t = append(*t, Span{math.MaxInt64, txstate.NoTime})
	}
	s := &(*t)[n]
	s.First, s.Last = min(s.First, at), max(s.Last, at)
}

// Runs divides a task's values of each key of an aggregate into runs, such that the key cannot expire within one. The task
// combines each run into a delta of its own, and sends the runs of a key in order.
type Runs struct {
	ttl     int64
	keys    keytable.Table
	latest  []run // by key
	account spill.Account
	bytes   int

	changed int // the key of the latest call of Of
	before  run // its run before that call
}

type run struct {
	Span
	number uint32
}

// RunSize is the length of what AppendRun appends.
const RunSize = 4

// Reset starts the task's part of a batch.
func (r *Runs) Reset(tc *plan.TaskContext, ttl int64) {
	r.ttl = ttl
	r.latest = r.latest[:0]
	r.account = tc.Space.Account()
	r.bytes = 0
	r.keys.Reset()
}

// Of returns the number of the run to which the next value of a key belongs.
func (r *Runs) Of(key []byte, at int64) uint32 {
	const perKey = 64
	n := int(r.keys.Number(key))
	if n == len(r.latest) {
		r.latest = append(r.latest, run{Span: Span{at, at}})
		r.bytes = r.bytes + len(key) + perKey
		r.changed, r.before = n, run{Span: Span{math.MaxInt64, txstate.NoTime}} // no value extends an empty span
		return 0
	}
	last := &r.latest[n]
	r.changed, r.before = n, *last
	if !last.Extend(at, r.ttl) {
		*last = run{Span{at, at}, last.number + 1}
	}
	return last.number
}

// Undo reverses the latest call of Of, whose value has been rejected.
func (r *Runs) Undo() { r.latest[r.changed] = r.before }

// AppendRun appends the result of Of for the key in dst[start:], in bytes that sort as the runs do.
func (r *Runs) AppendRun(dst []byte, start int, at int64) []byte {
	return binary.BigEndian.AppendUint32(dst, r.Of(dst[start:], at))
}

var runsContent = spill.Content{Op: "aggregate", What: "the keys of an aggregate with a ttl in one partition", Remedy: spill.SmallerBatches}

// Check refuses the batch if the keys take too much memory.
func (r *Runs) Check() error { return r.account.Pin(r.bytes, &runsContent) }

// End is called when the task has had its last value.
func (r *Runs) End() { r.account.Release() }

// AppendSpan appends what precedes the cells of a run.
func (r *Runs) AppendSpan(dst []byte, s Span) []byte {
	if r.ttl == 0 {
		s.First = txstate.NoTime // the values count for whatever life the key has
	}
	return AppendTimed(AppendTimed(dst, s.Last), s.First)
}
