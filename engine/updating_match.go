package engine

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/op/custom"
	"github.com/tridentd/tridentd/internal/op/join"
	"github.com/tridentd/tridentd/internal/plan"
)

// Matching says which rows of two updating streams match. Its methods Inner, Left, Right, Full, Semi and Anti each make
// a join, whose state is called name and behaves as that of [JoinRows]:
//
//	late := engine.MatchRows(orders, shipments, orderID, shippedOrder).
//		Where(func(o Order, s Shipment) bool { return !s.At.After(o.Due) }).
//		Anti("late")
type Matching[K comparable, A, B any] struct {
	a    Updating[A]
	b    Updating[B]
	keyA func(A) K
	keyB func(B) K
	ttl  []Expiry
	matching[A, B]
}

// matching holds the conditions of a match other than equal keys.
type matching[A, B any] struct {
	nulls string            // empty unless the user has chosen
	where []func(A, B) bool // all must hold; nil for all pairs

	between   *join.Bounds // nil unless the times must match
	atA       func(A) time.Time
	atB       func(B) time.Time
	retention time.Duration
}

const nullsEqual, nullsDistinct = "equal", "distinct"

func (m matching[A, B]) text() (text string) {
	if m.nulls == nullsDistinct {
		text = ", nulls distinct"
	}
	if m.where != nil {
		text += ", with a condition"
	}
	if b := m.between; b != nil {
		text += fmt.Sprintf(", between %s and %s", time.Duration(b.Lower), time.Duration(b.Upper))
	}
	return text
}

// Pair is a result of a join.
type Pair[A, B any] struct {
	Left  A
	Right B
}

// MatchRows matches the rows of a and b that have equal keys.
func MatchRows[K comparable, A, B any](a Updating[A], b Updating[B], keyA func(A) K, keyB func(B) K) Matching[K, A, B] {
	return Matching[K, A, B]{a: a, b: b, keyA: keyA, keyB: keyB}
}

// NullsDistinct makes a key that is null, or has a null field, match nothing, as in SQL. That is also the default,
// but adding or removing the call needs a rebuild of the join's state.
func (m Matching[K, A, B]) NullsDistinct() Matching[K, A, B] {
	m.nulls = nullsDistinct
	return m
}

// NullsEqual makes null equal to null, like [Updating.NullsEqual] after the join.
func (m Matching[K, A, B]) NullsEqual() Matching[K, A, B] {
	m.nulls = nullsEqual
	return m
}

// Where adds a condition for a match. Unlike a later filter, it also decides which rows are unmatched. f must depend
// only on the two rows, because it is called again when one of them is retracted. If it panics, the pair does not match
// and is a bad record.
func (m Matching[K, A, B]) Where(f func(a A, b B) bool) Matching[K, A, B] {
	if f != nil {
		m.where = append(slices.Clip(m.where), f)
	}
	return m
}

// Between makes an interval join: two rows match only if atB minus atA is at least lower and at most upper. Unlike with
// Where, a change is compared only with the rows in its interval.
//
// A row can change until the watermark of the streams' sources is retention past its time. After that its results stay,
// the join forgets it, and a change to it is late and goes to the state _rejected. That includes its expiry under a
// TTL upstream. A retention of 0 means no limit.
func (m Matching[K, A, B]) Between(atA func(A) time.Time, atB func(B) time.Time, lower, upper, retention time.Duration) Matching[K, A, B] {
	m.between = &join.Bounds{Lower: int64(lower), Upper: int64(upper)}
	m.atA = atA
	m.atB = atB
	m.retention = retention
	return m
}

// checkBetween checks the arguments of Between.
func (m matching[A, B]) checkBetween(expires bool) error {
	switch b := m.between; {
	case b == nil:
	case b.Lower > b.Upper || b.Lower == math.MinInt64:
		return fmt.Errorf("the interval from %s to %s is not valid; pass the lower bound first", time.Duration(b.Lower), time.Duration(b.Upper))
	case expires:
		return errors.New("it has both Between and Expire; use the retention of Between")
	}
	return nil
}

// Expire bounds how long the join keeps a row, as the ttl of [JoinRows] does.
func (m Matching[K, A, B]) Expire(ttl Expiry) Matching[K, A, B] {
	m.ttl = []Expiry{ttl}
	return m
}

// Inner returns the pairs that match.
func (m Matching[K, A, B]) Inner(name string) Updating[Pair[A, B]] {
	return joinMatching(m, name, innerJoin(func(a A, b B) Pair[A, B] { return Pair[A, B]{a, b} }))
}

// Left is Inner that also returns each unmatched row of the first stream, with nil.
func (m Matching[K, A, B]) Left(name string) Updating[Pair[A, *B]] {
	return joinMatching(m, name, leftJoin(func(a A, b *B) Pair[A, *B] { return Pair[A, *B]{a, b} }))
}

// Right is Inner that also returns each unmatched row of the second stream, with nil.
func (m Matching[K, A, B]) Right(name string) Updating[Pair[*A, B]] {
	return joinMatching(m, name, rightJoin(func(a *A, b B) Pair[*A, B] { return Pair[*A, B]{a, b} }))
}

// Full is Inner that also returns the unmatched rows of both streams, with nil.
func (m Matching[K, A, B]) Full(name string) Updating[Pair[*A, *B]] {
	return joinMatching(m, name, fullJoin(func(a *A, b *B) Pair[*A, *B] { return Pair[*A, *B]{a, b} }))
}

// Semi returns the rows of the first stream that have a match.
func (m Matching[K, A, B]) Semi(name string) Updating[A] {
	return joinMatching(m, name, semiJoin[A, B]())
}

// Anti returns the rows of the first stream that have no match.
func (m Matching[K, A, B]) Anti(name string) Updating[A] {
	return joinMatching(m, name, antiJoin[A, B]())
}

func joinMatching[K comparable, A, B, R any](m Matching[K, A, B], name string, j rowJoin[A, B, R]) Updating[R] {
	j.matching = m.matching
	return joinRows(j, m.a, m.b, name, m.keyA, m.keyB, m.ttl)
}

// pairCondition returns the join.Condition of Matching.Where.
func pairCondition[A, B any](name string, where []func(A, B) bool, wireA *value.Wire[A], wireB *value.Wire[B]) join.Condition {
	return func(c *plan.KeyContext, left, right []byte, pairs int64) (matches bool, _ error) {
		a, errA := decodeWire(wireA, left)
		b, errB := decodeWire(wireB, right)
		if err := cmp.Or(errA, errB); err != nil {
			return false, err
		}
		fails := func(holds func(A, B) bool) bool { return !holds(a, b) }
		cause := catch(func() { matches = !slices.ContainsFunc(where, fails) })
		switch {
		case cause == nil:
			return matches, nil
		case pairs <= 0 && !IsTransient(cause): // the pair was rejected when it was new
			return false, nil
		}
		return false, custom.Reject(c, plan.Rejected{Step: name}, cause)
	}
}
