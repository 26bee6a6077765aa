package aggfunc

import (
	"encoding/binary"

	"github.com/tridentd/tridentd/internal/base/value"
)

// Entry is the argument of SQL's ordered aggregates. It is a sort key, a value in the row encoding, and the length of the
// key in four bytes. The key accounts for the type, the collation and the direction, so entries sort as their bytes do.
// No key is a prefix of another. Values that are equal but look different, such as 1.0 and 1.00, have the same key.
type Entry []byte

// NewEntry appends a value to a sort key.
func NewEntry(key []byte, v value.Value) Entry {
	return binary.BigEndian.AppendUint32(value.AppendBinary(key, v), uint32(len(key)))
}

// Key returns the sort key.
func (e Entry) Key() []byte { return e[:binary.BigEndian.Uint32(e[len(e)-4:])] }

// Value returns the value, which refers to the entry's memory.
func (e Entry) Value() (value.Value, error) {
	v, _, err := value.ViewBinary(e[len(e.Key()):])
	return v, err
}
