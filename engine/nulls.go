package engine

import (
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/plan"
)

// NullsEqual makes null equal to null in the keys of the join, lookup or deduplication that produced s. It must directly
// follow that operator.
//
// By default, a key that is null or has a null field matches nothing in a join or a lookup, as in SQL, and a deduplication
// passes each value whose whole key is null. Only a nil pointer and a struct{ V T; Valid bool } that is not valid are
// null. A zero value such as 0 or "" is a key like any other.
func (s Stream[T]) NullsEqual() Stream[T] {
	equateNulls(s.p, &s.n.stepName)
	return s
}

// NullsEqual is like [Stream.NullsEqual]. Adding or removing it needs a rebuild of the operator's state.
func (u Updating[T]) NullsEqual() Updating[T] {
	equateNulls(u.s.p, &u.s.n.stepName)
	return u
}

func equateNulls(p *Pipeline, n *stepName) {
	switch {
	case n.nullKeys == nil:
		p.errorf("NullsEqual: it must directly follow a join, a deduplication, or a lookup in a state")
	case n.nullKeys.Rule == plan.NullsDistinct:
		n.nullKeys.Rule = plan.NullsEqual
	}
}

// separateNulls gives an exchange the default rule for its keys of type K, if test is true for the zero value. In that
// value, every field that can be null is null. It returns the pointer for stepName.nullKeys.
func separateNulls[K comparable](e *plan.Exchange, test func(key []byte) bool) *plan.NullKeys {
	keys, err := value.KeyOf[K]()
	if err != nil {
		return &e.NullKeys // the operator reports the error
	}
	if zero, err := keys.Encode(nil, *new(K)); err == nil && test(zero) {
		e.NullKeys = plan.NullKeys{Rule: plan.NullsDistinct, Occur: true}
	}
	return &e.NullKeys
}
