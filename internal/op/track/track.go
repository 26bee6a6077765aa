package track

import (
	"crypto/sha256"
	"encoding/binary"

	"github.com/cespare/xxhash/v2"

	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/compile/scalar"
	"github.com/tridentd/tridentd/internal/compile/sqlfunc"
	"github.com/tridentd/tridentd/internal/op/opstate"
	"github.com/tridentd/tridentd/internal/op/updating"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/state"
)

// Settings describe an operator.
type Settings struct {
	// Tests, ByTimer, Required and KeepsCodes are those of rel.Track.
	Tests      []*scalar.Expr
	ByTimer    bool
	Required   int
	KeepsCodes bool
	// Arguments has the number of cells that a row of side 0 has for each test.
	Arguments []int
	// FollowsClock says that there is no side 1.
	FollowsClock bool
	// Forgets drops the rows whose outcomes can no longer change. It requires FollowsClock and append-only rows.
	Forgets bool
	// Identifies says that a copy downstream tells results apart by their identities, and needs their deletes.
	Identifies bool
}

// Install makes e the exchange of an operator. Its keys are those of Settings.AppendKey, and its rows those of
// AppendRow.
func Install(e *plan.Exchange, rows state.Schema, s Settings) {
	shared := make([]sharedValue, len(s.Tests))
	own := opstate.Install(e, rows, plan.Consolidated, func() plan.Operator {
		if s.ByTimer {
			return newTimed(s, shared)
		}
		return newOrdered(s)
	})
	if s.FollowsClock {
		own.Clock, own.FollowsClock = plan.ClockBatch, true
	}
}

// clockKeys is the number of keys over which the ordered rows that follow the clock are spread, so that several cores
// or workers share them. The row of a subquery reaches only one key, which therefore has all rows.
const clockKeys = 16

// AppendKey appends the operator's key for a row.
func (s *Settings) AppendKey(dst, row []byte) []byte {
	switch {
	case s.ByTimer:
		sum := sha256.Sum256(row)
		return value.AppendKeyBytes(dst, sum[:16])
	case s.FollowsClock:
		return value.AppendKeyBytes(dst, []byte{byte(xxhash.Sum64(row) % clockKeys)})
	}
	return value.AppendKeyBytes(dst, "")
}

// DescribeRetention implements plan.RetentionDescriber.
func (s *Settings) DescribeRetention() (waiting, output string) {
	if s.Forgets {
		return "each row until the clock can no longer change its conditions", ""
	}
	return "each row until it is retracted", ""
}

// Grows implements plan.Growing.
func (s *Settings) Grows(bool) string {
	if s.Forgets {
		return ""
	}
	return updating.GrowsWithRows
}

// wakeOf returns the timer that the value of either operator begins with.
func wakeOf(val []byte) int64 { return opstate.WakeAt(enc.NewReader(val).Varint()) }

// rejects reports whether the result of a condition drops a row without an error.
func rejects(r sqlfunc.Result) bool { return r.Failure == "" && !r.IsTrue() }

// Result is what an operator emits and retracts.
type Result struct {
	Event Event
	// Number tells the copies of a row apart.
	Number   uint64
	Row      []byte
	Outcomes []byte // in the binary encoding of values: see sqlfunc.Outcome
}

// Event says what has happened to a Result. Without Settings.Identifies it is always Current.
type Event byte

// The events.
const (
	Current Event = iota // it is new, or replaces the one with its identity
	Deleted
	Final // it can no longer change
)

// ReadResult decodes what an operator emits.
func ReadResult(b []byte) (Result, error) {
	r := enc.NewReader(b)
	return Result{Event(r.Byte()), r.Uvarint(), r.Bytes(), r.Bytes()}, r.Done()
}

// AppendIdentity appends, in the key encoding, what distinguishes a result from the others of its key.
func (r *Result) AppendIdentity(dst []byte) []byte {
	return updating.AppendIdentity(dst, [2]uint64{r.Number}, [2][]byte{r.Row})
}

// Fields returns the carried fields of the result's row.
func (r *Result) Fields() ([]byte, error) {
	row := enc.NewReader(r.Row)
	row.Byte()
	row.Bytes()
	return row.Rest(), row.Err()
}

// copies are n equal rows, whose numbers begin with first.
type copies struct {
	row   []byte
	first uint64
	n     int64
}

// emitter passes the results of both operators on.
type emitter struct {
	Settings
	c   *plan.KeyContext
	out []byte
}

// insert emits new results.
func (e *emitter) insert(rows copies, outcomes []byte) error {
	return e.send(e.c.Emit, Current, rows, outcomes)
}

// replace changes the outcomes of results.
func (e *emitter) replace(rows copies, was, is []byte) error {
	if err := e.send(e.c.Retract, Current, rows, was); err != nil {
		return err
	}
	return e.insert(rows, is)
}

// remove deletes results.
func (e *emitter) remove(rows copies, outcomes []byte) error {
	if err := e.send(e.c.Retract, Current, rows, outcomes); err != nil {
		return err
	}
	return e.announce(Deleted, rows)
}

// announce emits an event that only the copies downstream need.
func (e *emitter) announce(event Event, rows copies) error {
	if !e.Identifies {
		return nil
	}
	return e.send(e.c.Emit, event, rows, nil)
}

// send passes each copy to a task, unless that is nil.
func (e *emitter) send(to func([]byte) error, event Event, rows copies, outcomes []byte) error {
	if to == nil {
		return nil
	}
	for i := range uint64(rows.n) {
		e.out = enc.AppendUvarint(append(e.out[:0], byte(event)), rows.first+i)
		e.out = enc.AppendBytes(enc.AppendBytes(e.out, rows.row), outcomes)
		if err := to(e.out); err != nil {
			return err
		}
	}
	return nil
}

// unusedNumber returns the first of many numbers that no other batch gives to a row. They are for rows that are never
// stored, whose earlier copies cannot be counted. A migration has txids of its own, so the time counts too.
func (e *emitter) unusedNumber() uint64 {
	var id [16]byte
	binary.BigEndian.PutUint64(id[:], uint64(e.c.Batch.Txid))
	binary.BigEndian.PutUint64(id[8:], uint64(e.c.Batch.Time.UnixNano()))
	return xxhash.Sum64(id[:])>>2 | 1<<62
}
