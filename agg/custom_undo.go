package agg

import (
	"reflect"

	"github.com/tridentd/tridentd/internal/base/mem"
)

// undoLog lets a combineTable compute a slot again, after a function has changed the slot's maps or slices and then
// panicked. A copy before each call would make the cost of a value grow with the accumulator. The log therefore holds
// an occasional checkpoint, and the values that have been added since.
type undoLog[T any] struct {
	checkpoint []byte // the encoded accumulator; nil if values begins with the slot's first
	values     []T
	due        int // the length of values at which the next checkpoint is taken
}

// The number of values between two checkpoints grows with their size, so that the cost for each value is constant.
const (
	minLoggedValues     = 32
	bytesPerLoggedValue = 4
)

// Save prepares Restore. Add assigns to a slot only when it succeeds, so a plain accumulator needs nothing.
func (t *combineTable[T, A]) Save(slot int) {
	s := &t.slots[slot]
	t.saved = *s
	if !t.c.mutable {
		return
	}
	for len(t.logs) <= slot {
		t.logs = append(t.logs, undoLog[T]{})
	}
	log := &t.logs[slot]
	if s.has && len(log.values) >= log.due {
		t.takeCheckpoint(log, s.a)
	}
	t.savedValues = len(log.values)
}

func (t *combineTable[T, A]) takeCheckpoint(log *undoLog[T], a A) {
	encoded, err := t.c.row.Encode([]byte{}, a)
	if err != nil { // only the final accumulator has to be storable
		log.due = 2 * len(log.values)
		return
	}
	clear(log.values)
	log.values = log.values[:0]
	log.checkpoint = encoded
	log.due = minLoggedValues + len(encoded)/bytesPerLoggedValue
}

func (t *combineTable[T, A]) Restore(slot int) {
	s := &t.slots[slot]
	if !t.c.mutable {
		*s = t.saved
		return
	}
	log := &t.logs[slot]
	*s = combined[A]{}
	if log.checkpoint != nil {
		a, err := t.c.row.Decode(log.checkpoint)
		if err != nil {
			panic(damaged([]string{t.c.name}, 0, err))
		}
		*s = combined[A]{a: a, has: true}
	}
	log.values = log.values[:t.savedValues]
	for _, v := range log.values {
		t.add(s, v)
	}
	log.due = 0 // so that the next failure does not add these values again
}

// isMutable reports whether a function that receives a copy of a value of type t can change the original.
func isMutable(t reflect.Type) bool {
	if kind := mem.KindOf(t); kind != mem.None {
		return kind == mem.ByteSlice
	}
	switch t.Kind() {
	case reflect.Struct:
		for f := range t.Fields() {
			if isMutable(f.Type) {
				return true
			}
		}
		return false
	case reflect.Array:
		return isMutable(t.Elem())
	default:
		return true
	}
}
