package updating

import (
	"bytes"
	"cmp"
	"encoding/binary"

	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/op/btree"
)

// ByValues returns the order of rows in the row encoding. The first columns descend where the flags say so.
func ByValues(descending ...bool) func(a, b []byte) int {
	return func(a, b []byte) int {
		for i := 0; len(a) > 0 && len(b) > 0; i++ {
			c, restA, restB, err := value.CompareBinary(a, b)
			if err != nil { // the code that decodes the row reports it
				return bytes.Compare(a, b)
			}
			if c != 0 {
				if i < len(descending) && descending[i] {
					return -c
				}
				return c
			}
			a, b = restA, restB
		}
		return cmp.Compare(len(a), len(b))
	}
}

// DropAfter removes all keys after the first that is not less than start.
func DropAfter(t *btree.Tree, start []byte) {
	var keys [][]byte
	for key := range t.From(start) {
		keys = append(keys, key)
	}
	for _, key := range keys[min(1, len(keys)):] {
		t.Delete(key)
	}
}

// Multiset is a tree whose values count the occurrences of its keys.
type Multiset struct{ *btree.Tree }

// Add adds or removes one occurrence. It returns the change in the number of distinct keys.
func (m Multiset) Add(key []byte, retract bool) (distinct int64, err error) {
	b, _ := m.Get(key)
	n := Occurrences(b)
	switch {
	case !retract:
		if m.Set(key, binary.AppendUvarint(nil, n+1)); n == 0 {
			return 1, nil
		}
	case n == 0:
		return 0, ErrNotInserted
	case n == 1:
		m.Delete(key)
		return -1, nil
	default:
		m.Set(key, binary.AppendUvarint(nil, n-1))
	}
	return 0, nil
}

// Occurrences decodes how often a row is present from the value of its entry.
func Occurrences(b []byte) uint64 {
	n, _ := binary.Uvarint(b)
	return n
}

// GrowsWithRows is the plan.Growing answer of an operator that keeps all its rows.
const GrowsWithRows = "grows with the number of input rows"

// ByFields orders storedRows by their fields, and so by their stamps if they have any.
func ByFields(a, b []byte) int {
	x, y := enc.NewReader(a), enc.NewReader(b)
	if c := bytes.Compare(x.Bytes(), y.Bytes()); c != 0 {
		return c
	}
	return bytes.Compare(x.Rest(), y.Rest())
}
