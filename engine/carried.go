package engine

import (
	"cmp"
	"reflect"
	"slices"

	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/plan/roworder"
)

// An operator that passes values on unchanged carries each of them as a group of one row (rows.go), so that it keeps
// its event time and the location of its record.

// carrier encodes the values of one task.
type carrier[T any] struct {
	wire            *value.Wire[T]
	keepsTimestamps bool // see forwardTimestamps

	value T // the encoder takes a pointer, which would move a local variable to the heap
	row   []byte
}

func (c *carrier[T]) append(rc *rec, dst []byte, v T) (_ []byte, err error) {
	c.value = v
	c.row = appendRowHeader(c.row[:0], rc, 0, c.keepsTimestamps)
	c.row, err = c.wire.Append(c.row, &c.value)
	return enc.AppendBytes(appendPartition(dst, rc.tc.Partition), c.row), err
}

// carriedSide is the only side of the groups that a carrier has encoded.
type carriedSide[T any] struct {
	wire  *value.Wire[T]
	value T
}

func (*carriedSide[T]) reset()    {}
func (*carriedSide[T]) size() int { return 1 }

func (s *carriedSide[T]) add(b []byte) ([]byte, int, error) {
	b, err := s.wire.DecodeInto(b, zeroed(&s.value))
	return b, 0, err
}

// readCarried decodes what a carrier has encoded, in a task that has no other sides. The row is valid until the next
// call.
func readCarried[T any](t *rowsTask, wire *value.Wire[T], b []byte) (v T, _ *row, _ error) {
	if t.sides == nil {
		t.sides = []side{&carriedSide[T]{wire: wire}}
	}
	rows, err := t.group.read(t.sides, b)
	if err != nil || len(rows) != 1 {
		return v, nil, cmp.Or(err, errCutOff)
	}
	return t.sides[0].(*carriedSide[T]).value, &rows[0], nil
}

// sendToLookup sends each value of s to the exchange of a lookup, as a group of its own.
func sendToLookup[T any](
	s Stream[T], e *plan.Exchange, index int, wire *value.Wire[T], key func(dst []byte, v T) ([]byte, error),
) {
	s.p.noteSent(e, reflect.TypeFor[T]())
	s.p.orderOf(e).Emits = roworder.Forwarded
	forwardTimestamps(s.flow, e)
	attachExchange(s, index, func(b *builder) push[T] {
		c := &carrier[T]{wire: wire, keepsTimestamps: slices.Contains(s.p.stamping.forwarders, &e.Parallel)}
		var keyBuf, group []byte
		return func(rc *rec, v T) {
			encoded := rc.try(b, e.Name, func() (err error) {
				keyBuf, err = key(keyBuf[:0], v)
				return err
			})
			if !encoded {
				return
			}
			var err error
			if group, err = c.append(rc, group[:0], v); err != nil {
				rc.bad(e.Name, err)
				return
			}
			rc.tc.Keys.Row(index, keyBuf)
			if err := rc.tc.Out[index].Add(keyBuf, group); err != nil {
				rc.fail(tooLarge("exchange", err))
			}
		}
	})
}

// rewriteCarried rewrites the value in what a carrier has encoded.
func rewriteCarried(rewrite plan.RewriteValue) plan.RewriteValue {
	return func(b []byte) ([]byte, error) {
		var group groupReader
		rows, err := group.read([]side{undecodedSide{}}, b)
		if err != nil || len(rows) != 1 {
			return nil, cmp.Or(err, errCutOff)
		}
		block, _ := readPartition(b, &group.block) // the reader has checked both
		row, _, _ := sized(block)
		header := row[:len(row)-len(rows[0].wire)]
		wire, err := rewrite(rows[0].wire)
		return enc.AppendBytes(appendPartition(nil, group.block), slices.Concat(header, wire)), err
	}
}

// undecodedSide skips the value of a block's only row.
type undecodedSide struct{}

func (undecodedSide) reset()                          {}
func (undecodedSide) size() int                       { return 0 }
func (undecodedSide) add([]byte) ([]byte, int, error) { return nil, 0, nil }
