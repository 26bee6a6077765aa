package schemacodec

import (
	"bytes"
	"slices"
)

// SortMaps sorts the entries of a record's maps in place, because the library writes them in Go's random order. The
// library must have written b with this schema.
func (s *AvroSchema) SortMaps(b []byte) { sortMaps(s.root, b, bytes.Compare) }

// byKey orders encoded map entries by the text of their keys.
func byKey(a, b []byte) int {
	x, y := newAvroInput(a), newAvroInput(b)
	a, _ = x.bytes()
	b, _ = y.bytes()
	return bytes.Compare(a, b)
}

// sortMaps sorts the maps in the valid value that b starts with, and returns the rest. The order is part of the bytes
// that sinks digest, so each caller must keep using the same order.
func sortMaps(t *avroType, b []byte, order func(a, b []byte) int) []byte {
	in := newAvroInput(b)
	count := func() int64 {
		n, _ := in.long()
		return n
	}
	switch t.kind {
	case avroUnion:
		branch := t.options[count()]
		return sortMaps(branch, in.b, order)
	case avroRecord:
		for i := range t.fields {
			in.b = sortMaps(t.fields[i].typ, in.b, order)
		}
	case avroArray:
		for n := count(); n > 0; n = count() {
			for range n {
				in.b = sortMaps(t.of, in.b, order)
			}
		}
	case avroMap:
		for n := count(); n > 0; n = count() {
			block, entries := in.b, make([][]byte, n)
			for i := range entries {
				from := in.b
				_, _ = in.bytes()
				in.b = sortMaps(t.of, in.b, order)
				entries[i] = from[:len(from)-len(in.b)]
			}
			slices.SortFunc(entries, order)
			copy(block, slices.Concat(entries...))
		}
	default:
		_ = in.skip(t, 0)
	}
	return in.b
}
