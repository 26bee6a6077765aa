package schemacodec

import (
	"encoding/binary"
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/base/vec"
)

// avroInput is the unread rest of a record in Avro's binary encoding.
type avroInput struct {
	b          []byte
	empties    int  // how many more elements without any bytes are allowed
	infinities bool // see avroType.number
}

func newAvroInput(b []byte) avroInput { return avroInput{b: b, empties: 1 << 16} }

// Cut splits b into the record that it starts with and the rest.
func (s *AvroSchema) Cut(b []byte) (record, rest []byte, err error) {
	in := newAvroInput(b)
	if err := in.skip(s.root, 0); err != nil {
		return nil, nil, err
	}
	return b[:len(b)-len(in.b)], in.b, nil
}

func (in *avroInput) long() (int64, error) {
	n, end := longAt(in.b, 0)
	if end < 0 {
		return 0, skipErrors[-end]
	}
	in.b = in.b[end:]
	return n, nil
}

// skip passes over a value.
func (in *avroInput) skip(t *avroType, depth int) error {
	end := endOf(t, in.b, 0, depth)
	if end < 0 {
		return skipErrors[-end]
	}
	in.b = in.b[end:]
	return nil
}

func (in *avroInput) take(n int) ([]byte, error) {
	if n > len(in.b) {
		return nil, errCut
	}
	b := in.b[:n:n]
	in.b = in.b[n:]
	return b, nil
}

func (in *avroInput) bytes() ([]byte, error) {
	n, err := in.long()
	switch {
	case err != nil:
		return nil, err
	case n < 0:
		return nil, fmt.Errorf("invalid length %d", n)
	case n > int64(len(in.b)):
		return nil, errCut
	}
	return in.take(int(n))
}

func (in *avroInput) bool() (bool, error) {
	b, err := in.take(1)
	if err != nil {
		return false, err
	}
	if b[0] > 1 {
		return false, fmt.Errorf("byte %d is neither true nor false", b[0])
	}
	return b[0] == 1, nil
}

// index reads the branch of a union or the symbol of an enum.
func (in *avroInput) index(t *avroType) (int, error) {
	n, err := in.long()
	if err != nil {
		return 0, err
	}
	if count := len(t.options) + len(t.symbols); n < 0 || n >= int64(count) {
		return 0, fmt.Errorf("index %d is out of range for %s, which has %d choices", n, t, count)
	}
	return int(n), nil
}

// block reads the header of a block of an array or a map: the number of elements, and their size in bytes or -1.
func (in *avroInput) block(t *avroType) (n, size int64, err error) {
	if n, err = in.long(); err != nil || n == 0 {
		return 0, -1, err
	}
	size = -1
	if n < 0 {
		if n == math.MinInt64 {
			return 0, 0, fmt.Errorf("invalid block of %d elements", n)
		}
		n = -n
		if size, err = in.long(); err != nil {
			return 0, 0, err
		}
		if size < 0 || size > int64(len(in.b)) {
			return 0, 0, errCut
		}
	}
	if t.kind == avroArray && t.of.empty {
		if n > int64(in.empties) {
			return 0, 0, fmt.Errorf("%d elements without content are too many", n)
		}
		in.empties -= int(n)
	} else if n > int64(len(in.b)) {
		return 0, 0, errCut
	}
	return n, size, nil
}

// each calls read at each element of an array, or after each key of a map.
func (in *avroInput) each(t *avroType, read func(key []byte) error) error {
	for {
		n, _, err := in.block(t)
		if err != nil || n == 0 {
			return err
		}
		for range n {
			var key []byte
			if t.kind == avroMap {
				if key, err = in.bytes(); err != nil {
					return err
				}
			}
			if err := read(key); err != nil {
				return err
			}
		}
	}
}

// value reads a value. It refers to the record or is allocated in mem.
func (in *avroInput) value(t *avroType, mem *vec.Arena, depth int) (v value.Value, err error) {
	switch {
	case t.kind < avroArray:
		return in.scalar(t, mem)
	case depth > maxDepth:
		return v, errDeep
	case t.kind == avroUnion:
		branch, err := in.index(t)
		if err != nil {
			return v, err
		}
		return in.value(t.options[branch], mem, depth+1)
	case t.kind == avroRecord:
		pairs := mem.Values(2 * len(t.fields))
		for k, f := range t.fields {
			pairs[2*k] = value.StringOf(f.name)
			if pairs[2*k+1], err = in.value(f.typ, mem, depth+1); err != nil {
				return v, fmt.Errorf("field %s: %w", f.name, err)
			}
		}
		return value.ObjectOf(pairs)
	case t.kind == avroMap:
		return in.object(t, mem, depth)
	}
	var list []value.Value
	err = in.each(t, func([]byte) error {
		e, err := in.value(t.of, mem, depth+1)
		if err != nil {
			return fmt.Errorf("element %d: %w", len(list), err)
		}
		list = appendValue(mem, list, e)
		return nil
	})
	return value.ListOf(list), err
}

// object reads a map. If a key occurs twice, the later entry wins.
func (in *avroInput) object(t *avroType, mem *vec.Arena, depth int) (value.Value, error) {
	var entries [][2]value.Value
	err := in.each(t, func(key []byte) error {
		name, err := stringOf(key)
		if err != nil {
			return err
		}
		e, err := in.value(t.of, mem, depth+1)
		if err != nil {
			return fmt.Errorf("field %s: %w", key, err)
		}
		entries = append(entries, [2]value.Value{name, e})
		return nil
	})
	if err != nil {
		return value.Value{}, err
	}
	slices.SortStableFunc(entries, func(a, b [2]value.Value) int { return strings.Compare(a[0].Str(), b[0].Str()) })
	pairs := mem.Values(2 * len(entries))[:0]
	for k, e := range entries {
		if k+1 == len(entries) || entries[k+1][0].Str() != e[0].Str() {
			pairs = append(pairs, e[0], e[1])
		}
	}
	return value.ObjectOf(pairs)
}

// scalar reads a value that contains no others. Only a UUID needs mem.
func (in *avroInput) scalar(t *avroType, mem *vec.Arena) (v value.Value, err error) {
	var b []byte
	switch t.kind {
	case avroBool:
		yes, err := in.bool()
		return value.BoolOf(yes), err
	case avroInt, avroLong:
		n, err := in.long()
		if err != nil {
			return v, err
		}
		if t.kind == avroInt && n != int64(int32(n)) {
			return v, fmt.Errorf("%d is beyond the range of Avro's int", n)
		}
		return t.number(n, in.infinities)
	case avroFloat:
		if b, err = in.take(4); err == nil {
			v = value.FloatOf(float64(math.Float32frombits(binary.LittleEndian.Uint32(b))))
		}
	case avroDouble:
		if b, err = in.take(8); err == nil {
			v = value.FloatOf(math.Float64frombits(binary.LittleEndian.Uint64(b)))
		}
	case avroString:
		if b, err = in.bytes(); err == nil {
			return stringOf(b)
		}
	case avroBytes:
		if b, err = in.bytes(); err == nil {
			return t.binary(b, mem)
		}
	case avroFixed:
		if b, err = in.take(t.size); err == nil {
			return t.binary(b, mem)
		}
	case avroEnum:
		var symbol int
		if symbol, err = in.index(t); err == nil {
			v = value.StringOf(t.symbols[symbol])
		}
	default:
	}
	return v, err
}
