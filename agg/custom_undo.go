package agg

import (
	"reflect"

	"github.com/tridentd/tridentd/internal/base/aggcell"
	"github.com/tridentd/tridentd/internal/base/mem"
)

// undoLog lets a combineTable compute a slot again, after a function has changed the slot's maps or slices and then
// panicked. A copy before each call would make the cost of a value grow with the accumulator. The log therefore holds
// an occasional checkpoint, followed by the values that have been added since.
type undoLog[A any] struct {
	values []loggedValue[A]
	// room is the number of bytes until the next checkpoint. It grows with the accumulator, so that the cost for each
	// value is constant.
	room int
}

// loggedValue is a copy of an argument of combine, which may change the original or keep it in its result.
type loggedValue[A any] struct {
	encoded []byte
	// original replaces encoded if the value cannot be encoded. Only the final accumulator has to be storable.
	original *A
}

const (
	minLogBytes = 64
	// These estimate the memory apart from the encodings.
	bytesPerLog, bytesPerLoggedValue = 32, 48
)

// UndoBytes implements aggport.Undoing.
func (t *combineTable[T, A]) UndoBytes() int { return len(t.logs)*bytesPerLog + t.loggedBytes }

func (t *combineTable[T, A]) appendLogged(log *undoLog[A], v loggedValue[A]) {
	log.values = append(log.values, v)
	t.loggedBytes += bytesPerLoggedValue + cap(v.encoded)
}

// truncateLog keeps the first n values of a log.
func (t *combineTable[T, A]) truncateLog(log *undoLog[A], n int) {
	for _, v := range log.values[n:] {
		t.loggedBytes -= bytesPerLoggedValue + cap(v.encoded)
	}
	clear(log.values[n:])
	log.values = log.values[:n]
}

// log appends a lifted value to the log of a slot.
func (t *combineTable[T, A]) log(slot int, a A) {
	log := &t.logs[slot]
	encoded, err := t.c.row.Encode(nil, a)
	if err != nil {
		t.appendLogged(log, loggedValue[A]{original: new(a)})
		return
	}
	t.appendLogged(log, loggedValue[A]{encoded: encoded})
	log.room -= len(encoded)
}

// Save prepares Restore. Add assigns to a slot only when it succeeds, so a plain accumulator needs nothing.
func (t *combineTable[T, A]) Save(slot int) {
	s := &t.slots[slot]
	t.saved = *s
	if !t.c.mutable {
		return
	}
	for len(t.logs) <= slot {
		t.logs = append(t.logs, undoLog[A]{})
	}
	log := &t.logs[slot]
	if s.has && log.room <= 0 {
		t.takeCheckpoint(log, s.a)
	}
	t.savedValues = len(log.values)
}

func (t *combineTable[T, A]) takeCheckpoint(log *undoLog[A], a A) {
	encoded, err := t.c.row.Encode(nil, a)
	if err != nil {
		log.room = minLogBytes * len(log.values)
		return
	}
	t.truncateLog(log, 0)
	t.appendLogged(log, loggedValue[A]{encoded: encoded})
	log.room = minLogBytes + len(encoded)
}

func (t *combineTable[T, A]) Restore(slot int) {
	s := &t.slots[slot]
	if !t.c.mutable {
		*s = t.saved
		return
	}
	log := &t.logs[slot]
	if len(log.values) == t.savedValues { // combine has not been called
		return
	}
	*s = combined[A]{}
	t.truncateLog(log, t.savedValues)
	for _, v := range log.values {
		t.add(s, t.decodeLogged(v))
	}
	log.room = 0 // so that the next failure does not add these values again
}

func (t *combineTable[T, A]) decodeLogged(v loggedValue[A]) A {
	if v.original != nil {
		return *v.original
	}
	a, err := t.c.row.Decode(v.encoded)
	if err != nil {
		panic(aggcell.Damaged([]string{t.c.name}, 0, err))
	}
	return a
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
