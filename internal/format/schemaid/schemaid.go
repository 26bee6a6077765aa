// Package schemaid reads the schema IDs that the serializers of a Confluent-compatible registry add to Kafka records.
//
// An ID is a zero byte and a big-endian number of four bytes, or the byte 1 and a GUID of 16 bytes. Protobuf adds the
// message index after it. It is either a prefix of the value or the content of a record header.
//
// The package also connects the decoders of such records to their task: see Lookups and Cache.
package schemaid

import (
	"encoding/binary"
	"errors"
	"fmt"
	"slices"

	"github.com/tridentd/tridentd/batch"
)

// The record headers that hold the schema IDs of the key and the value.
const (
	KeyHeader   = "__key_schema_id"
	ValueHeader = "__value_schema_id"
)

// ID identifies a schema in a registry, by its number or by its GUID. IDs are comparable.
type ID struct {
	Number int
	GUID   [16]byte
	ByGUID bool
}

// String returns the ID as the registry's API spells it.
func (id ID) String() string {
	if !id.ByGUID {
		return fmt.Sprint(id.Number)
	}
	g := id.GUID
	return fmt.Sprintf("%x-%x-%x-%x-%x", g[:4], g[4:6], g[6:8], g[8:10], g[10:])
}

const numberSize, guidSize = 1 + 4, 1 + 16

// size returns the length of the ID that b starts with, or 0 if it starts with none.
func size(b []byte) int {
	switch {
	case len(b) >= numberSize && b[0] == 0:
		return numberSize
	case len(b) >= guidSize && b[0] == 1:
		return guidSize
	}
	return 0
}

// Trim removes the ID that b starts with. It returns b and false if there is none.
func Trim(b []byte) ([]byte, bool) {
	n := size(b)
	return b[n:], n > 0
}

// Cut splits b into the ID that it starts with and the rest.
func Cut(b []byte) (id ID, rest []byte, err error) {
	switch n := size(b); {
	case n == numberSize:
		return ID{Number: int(binary.BigEndian.Uint32(b[1:]))}, b[n:], nil
	case n == guidSize:
		return ID{GUID: [16]byte(b[1:]), ByGUID: true}, b[n:], nil
	case len(b) < numberSize || b[0] == 1:
		return ID{}, nil, fmt.Errorf("%d bytes are too few for a schema ID", len(b))
	}
	return ID{}, nil, fmt.Errorf("the record starts with byte %#02x instead of a schema ID", b[0])
}

var errIndex = errors.New("the Protobuf message index after the schema ID is malformed")

// CutIndex splits b into a Protobuf message index, which it appends to dst, and the rest.
func CutIndex(dst []int, b []byte) (index []int, rest []byte, err error) {
	const deepest, largest = 64, 1 << 16
	n, w := binary.Varint(b)
	if w <= 0 || n < 0 || n > deepest {
		return nil, nil, errIndex
	}
	b = b[w:]
	if n == 0 {
		return append(dst, 0), b, nil
	}
	for range n {
		i, w := binary.Varint(b)
		if w <= 0 || i < 0 || i > largest {
			return nil, nil, errIndex
		}
		dst = append(dst, int(i))
		b = b[w:]
	}
	return dst, b, nil
}

// Split returns the tag of a record's value and the encoded data. The tag is the ID, followed by the message index if
// indexed is set. It comes from the record's header if there is one, and otherwise from the start of the value.
func Split(r *batch.Record, indexed bool) (tag, data []byte, err error) {
	for _, h := range slices.Backward(r.Headers) {
		if h.Key == ValueHeader && h.Value != nil {
			if tag, _, err = cutTag(h.Value, indexed); err != nil {
				return nil, nil, fmt.Errorf("the header with the schema ID: %w", err)
			}
			return tag, r.Value, nil
		}
	}
	return cutTag(r.Value, indexed)
}

func cutTag(b []byte, indexed bool) (tag, rest []byte, err error) {
	if _, rest, err = Cut(b); err == nil && indexed {
		var buf [8]int
		_, rest, err = CutIndex(buf[:0], rest)
	}
	if err != nil {
		return nil, nil, err
	}
	return b[:len(b)-len(rest)], rest, nil
}

// ParseTag returns the ID and the message index, if any, of a tag that Split has returned.
func ParseTag(tag []byte) (id ID, index []int) {
	id, rest, _ := Cut(tag)
	index, _, _ = CutIndex(nil, rest)
	return id, index
}

// Keys presents the keys of records as values, so that a decoder of values can read them. The zero value is ready for
// use.
type Keys struct {
	record  batch.Record
	headers []batch.Header
}

// AsValue returns r with its key as the value, and with the key's schema ID in place of the value's. The result is
// valid until the next call.
func (k *Keys) AsValue(r *batch.Record) *batch.Record {
	k.record = *r
	k.record.Value = r.Key
	if !slices.ContainsFunc(r.Headers, func(h batch.Header) bool { return h.Key == KeyHeader || h.Key == ValueHeader }) {
		return &k.record
	}
	k.headers = k.headers[:0]
	for _, h := range r.Headers {
		switch h.Key {
		case ValueHeader:
			continue
		case KeyHeader:
			h.Key = ValueHeader
		}
		k.headers = append(k.headers, h)
	}
	k.record.Headers = k.headers
	return &k.record
}

// isKey reports whether a record is a result of AsValue, whose value is the very slice of its key.
func isKey(r *batch.Record) bool {
	return r.Key != nil && len(r.Key) == len(r.Value) && (len(r.Key) == 0 || &r.Key[0] == &r.Value[0])
}
