package schema

import (
	"encoding/binary"
	"fmt"

	"github.com/tridentd/tridentd/internal/format/schemaid"
)

// Split splits a record into the numeric schema ID that it starts with and the rest.
func Split(b []byte) (id int, rest []byte, err error) {
	found, rest, err := schemaid.Cut(b)
	if found.ByGUID {
		return 0, nil, fmt.Errorf("the record starts with the GUID %s instead of a numeric schema ID", found)
	}
	return found.Number, rest, err
}

// SplitIndex splits what follows the schema ID of a Protobuf record into the message index and the rest.
func SplitIndex(b []byte) (index []int, rest []byte, err error) { return schemaid.CutIndex(nil, b) }

// AppendID appends the prefix of a record with the given schema ID.
func AppendID(dst []byte, id int) []byte {
	return binary.BigEndian.AppendUint32(append(dst, 0), uint32(id))
}

// AppendIndex appends a Protobuf message index.
func AppendIndex(dst []byte, index []int) []byte {
	if len(index) == 1 && index[0] == 0 {
		return append(dst, 0)
	}
	dst = binary.AppendVarint(dst, int64(len(index)))
	for _, i := range index {
		dst = binary.AppendVarint(dst, int64(i))
	}
	return dst
}
