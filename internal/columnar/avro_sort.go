package columnar

import (
	"bytes"
	"encoding/binary"
	"slices"
)

// SortMaps puts the entries of a record's maps in one order, in place: the library writes them in Go's, which differs from call to call.
// REQUIRES: the library has written b by this schema.
func (s *AvroSchema) SortMaps(b []byte) { sortMaps(s.root, b) }

// sortMaps returns what follows the value.
func sortMaps(t *avroType, b []byte) []byte {
	long := func() int64 {
		n, w := binary.Varint(b)
		b = b[w:]
		return n
	}
	sized := func() {
		n := long()
		b = b[n:]
	}
	switch t.kind {
	case avroNull:
	case avroBool, avroInt, avroLong, avroEnum:
		long()
	case avroFloat:
		b = b[4:]
	case avroDouble:
		b = b[8:]
	case avroFixed:
		b = b[t.size:]
	case avroBytes, avroString:
		sized()
	case avroUnion:
		branch := t.options[long()]
		b = sortMaps(branch, b)
	case avroRecord:
		for i := range t.fields {
			b = sortMaps(t.fields[i].typ, b)
		}
	case avroArray:
		for n := long(); n > 0; n = long() {
			for range n {
				b = sortMaps(t.of, b)
			}
		}
	case avroMap:
		for n := long(); n > 0; n = long() {
			block, entries := b, make([][]byte, n)
			for i := range entries {
				from := b
				sized()
				b = sortMaps(t.of, b)
				entries[i] = from[:len(from)-len(b)]
			}
			slices.SortFunc(entries, bytes.Compare)
			copy(block, slices.Concat(entries...))
		}
	}
	return b
}
