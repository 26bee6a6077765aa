package engine

import (
	"encoding/binary"

	"github.com/tridentd/tridentd/internal/base/value"
)

// An operator that passes values on unchanged carries each of them as a group of one row (rows.go), so that it keeps
// its event time and the location of its record.

// carrier encodes the values of one task.
type carrier[T any] struct {
	wire *value.Wire[T]
	box  outbox
}

func newCarrier[T any](wire *value.Wire[T]) *carrier[T] {
	return &carrier[T]{wire: wire, box: outbox{slots: map[string]int{}}}
}

func (c *carrier[T]) append(rc *rec, dst []byte, v T) ([]byte, error) {
	slot, row := c.box.begin(rc, nil, 0)
	row, err := c.wire.Append(row, &v)
	c.box.end(slot, row[:0])
	return append(binary.AppendUvarint(appendPartition(dst, rc.tc.Partition), uint64(len(row))), row...), err
}

// readCarried decodes what a carrier has encoded.
func readCarried[T any](wire *value.Wire[T], b []byte) (v T, r row, err error) {
	values := sideOf[T]{wire: wire}
	rows, err := readGroup(nil, []side{&values}, b)
	if err == nil && len(rows) != 1 {
		err = errCutOff
	}
	if err != nil {
		return v, r, err
	}
	return values.vals[0], rows[0], nil
}
