package changelog

import (
	"bytes"
	"cmp"
	"encoding/binary"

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

// dropAfter removes all keys after the first that is not less than start.
func dropAfter(t *btree.Tree, start []byte) {
	var keys [][]byte
	for key := range t.From(start) {
		keys = append(keys, key)
	}
	for _, key := range keys[min(1, len(keys)):] {
		t.Delete(key)
	}
}

// multiset is a tree whose values count the occurrences of its keys.
type multiset struct{ *btree.Tree }

// add adds or removes one occurrence. It returns the change in the number of distinct keys.
func (m multiset) add(key []byte, retract bool) (distinct int64, err error) {
	b, _ := m.Get(key)
	n := occurrences(b)
	switch {
	case !retract:
		if m.Set(key, binary.AppendUvarint(nil, n+1)); n == 0 {
			return 1, nil
		}
	case n == 0:
		return 0, errNotInserted
	case n == 1:
		m.Delete(key)
		return -1, nil
	default:
		m.Set(key, binary.AppendUvarint(nil, n-1))
	}
	return 0, nil
}

func occurrences(b []byte) uint64 {
	n, _ := binary.Uvarint(b)
	return n
}
