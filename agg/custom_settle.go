package agg

import (
	"bytes"
	"fmt"
	"sync"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/value"
)

// An accumulator is stored and read back between two batches, and an unmarshaler may then change it, as by a default.
// The same must happen between two values of one batch, or a backlog would give another result than live input.

// maxSettledBytes limits the accumulators that are read back for each value although their type has no default. The
// cost of a value would otherwise grow with any map or slice whose elements have methods.
const maxSettledBytes = 1 << 10

// settler gives an accumulator the changes that storing it would make.
type settler[A any] struct {
	row         *value.Row[A]
	traits      value.Traits
	hasDefaults func() bool
}

// newSettler accepts nil.
func newSettler[A any](row *value.Row[A]) settler[A] {
	if row == nil {
		return settler[A]{}
	}
	return settler[A]{row: row, traits: row.Any().Traits(), hasDefaults: sync.OnceValue(row.Any().HasDefaults)}
}

// isNeeded reports whether a user's method reads or writes a part of the accumulator.
func (s *settler[A]) isNeeded() bool {
	return s.traits.Has(value.CallsMarshaler)
}

// settle returns a as it is read back, if an unmarshaler changes it. isLarge tells the caller to stop settling this
// accumulator. One that cannot be stored stays as it is, because only the final one has to be storable.
func (s *settler[A]) settle(a A) (_ A, isLarge bool) {
	stored, err := s.row.Encode(nil, a)
	if err != nil {
		return a, !s.hasDefaults()
	}
	if len(stored) > maxSettledBytes && !s.hasDefaults() {
		return a, true
	}
	back, err := s.row.Decode(stored)
	if err != nil {
		return a, false
	}
	if again, err := s.row.Encode(nil, back); err != nil || bytes.Equal(again, stored) {
		return a, false
	}
	return back, false
}

// checkLarge fails if the cells of an accumulator that is too large to be settled change when they are read back. The
// result would depend on where batches end.
func (s *settler[A]) checkLarge(name string, cells []byte) error {
	if len(cells) <= maxSettledBytes || !s.traits.Has(value.CallsMarshaler) || s.hasDefaults() {
		return nil
	}
	back, err := readCustom(name, s.row, cells)
	if err != nil {
		return err
	}
	again, err := appendCustom(nil, name, s.row, back)
	if err != nil || bytes.Equal(again, cells) {
		return err
	}
	return batch.NewError(batch.Permanent, batch.CodeUserError, "aggregate "+name,
		fmt.Errorf("an unmarshaler changes an accumulator of %d bytes, which is read back only between batches", len(cells)),
		"make that change in the aggregate's function")
}

// appendChecked is appendCustom followed by checkLarge.
func (s *settler[A]) appendChecked(dst []byte, name string, a A) ([]byte, error) {
	out, err := appendCustom(dst, name, s.row, a)
	if err != nil {
		return out, err
	}
	return out, s.checkLarge(name, out[len(dst):])
}
