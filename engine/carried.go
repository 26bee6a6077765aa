package engine

import (
	"cmp"
	"encoding/binary"
	"slices"

	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/plan"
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

// rewriteCarried rewrites the value in what a carrier has encoded.
func rewriteCarried(rewrite plan.RewriteValue) plan.RewriteValue {
	return func(b []byte) ([]byte, error) {
		rows, err := readGroup(nil, []side{undecodedSide{}}, b)
		if err != nil || len(rows) != 1 {
			return nil, cmp.Or(err, errCutOff)
		}
		from, block, _ := readPartition(b) // readGroup has checked both
		row, _, _ := sized(block)
		header := row[:len(row)-len(rows[0].wire)]
		wire, err := rewrite(rows[0].wire)
		return enc.AppendBytes(appendPartition(nil, from), slices.Concat(header, wire)), err
	}
}

// undecodedSide skips the value of a block's only row.
type undecodedSide struct{}

func (undecodedSide) reset()                          {}
func (undecodedSide) size() int                       { return 0 }
func (undecodedSide) add([]byte) ([]byte, int, error) { return nil, 0, nil }
