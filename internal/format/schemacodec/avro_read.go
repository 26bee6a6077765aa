package schemacodec

import (
	"cmp"
	"encoding/hex"
	"fmt"
	"maps"
	"math"
	"math/big"
	"slices"

	"github.com/twmb/avro"

	"github.com/tridentd/tridentd/decimal"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/base/vec"
)

// AvroReader decodes the records of one writer schema into columns. Only one goroutine may use it.
type AvroReader struct {
	resolution *AvroResolution
	root       *avroType // the root type of the reader schema
	want       *node
	mem        *vec.Arena
	fast       *avroFast // nil if the library decodes the records
	infinities bool      // see avroType.number
}

// NewAvroReader returns a reader of records written by writer. If reader is not nil, they are resolved to that schema.
// Values refer to the record or are allocated in mem.
func NewAvroReader(writer, reader *AvroSchema, targets []Target, mem *vec.Arena, convert Convert) (*AvroReader, error) {
	reader = cmp.Or(reader, writer)
	raw, err := reader.raw()
	if err != nil {
		return nil, err
	}
	if targets, err = respelled(targets, reader.spell); err != nil {
		return nil, err
	}
	flat := func(path string) bool { return reader.root.field(path) >= 0 }
	r := &AvroReader{root: reader.root, want: tree(targets, convert, flat), mem: mem}
	if r.resolution, err = resolveAvro(writer, reader, raw, useOfColumns(r.want)); err != nil {
		return nil, err
	}
	if a := r.resolution.adapter; a == nil || len(a.removed) == 0 {
		r.fast = planAvroFast(writer.root, reader.root, r.want, mem)
	}
	return r, nil
}

// Read fills row i from a record.
func (r *AvroReader) Read(b []byte, i int) error {
	if r.fast != nil {
		return r.fast.read(b, i)
	}
	var decoded any
	if err := r.resolution.Decode(b, &decoded, avro.TaggedUnions(), avro.AliasInput()); err != nil {
		return err
	}
	t, x := r.root.untag(decoded)
	if t.hasMembers() {
		return r.fill(r.want, t, x, i)
	}
	v, err := r.value(t, x, 0)
	if err != nil {
		return err
	}
	return r.want.fillWhole(v, i)
}

// untag returns the branch and the content of a value that the library has decoded.
func (t *avroType) untag(x any) (*avroType, any) {
	if t.kind != avroUnion {
		return t, x
	}
	tagged, _ := x.(map[string]any)
	for _, o := range t.options {
		if inner, ok := tagged[o.name]; ok || x == nil && o.kind == avroNull {
			return o, inner
		}
	}
	panic(fmt.Sprintf("columnar: the library has decoded %s as %T", t.text(), x))
}

// fill sets the columns at and below w from x, a decoded value of type t. It converts only the wanted parts.
func (r *AvroReader) fill(w *node, t *avroType, x any, i int) error {
	t, x = t.untag(x)
	if w.col != nil || !t.hasMembers() {
		r.infinities = w.convertsAny
		v, err := r.value(t, x, 0)
		if err != nil {
			return err
		}
		return w.fill(v, i)
	}
	for _, m := range w.members {
		inner, ok := x.(map[string]any)[m.name]
		if !ok {
			m.setNull(i)
		} else if err := r.fill(m, t.member(m.name), inner, i); err != nil {
			return fmt.Errorf("field %s: %w", m.name, err)
		}
	}
	return nil
}

// member returns the type of a record's field or of a map's entry.
func (t *avroType) member(name string) *avroType {
	if t.kind == avroMap {
		return t.of
	}
	return t.fields[t.field(name)].typ
}

// value converts x, a decoded value of type t.
func (r *AvroReader) value(t *avroType, x any, depth int) (v value.Value, err error) {
	if depth > maxDepth {
		return v, errDeep
	}
	t, x = t.untag(x)
	switch x := x.(type) {
	case nil:
		return v, nil
	case bool:
		return value.BoolOf(x), nil
	case int32:
		return t.number(int64(x), r.infinities)
	case int64:
		return t.number(x, r.infinities)
	case float32:
		return value.FloatOf(float64(x)), nil
	case float64:
		return value.FloatOf(x), nil
	case string:
		return stringOf(vec.Raw(x))
	case []byte:
		return t.binary(x, r.mem)
	case []any:
		list := r.mem.Values(len(x))
		for k, e := range x {
			if list[k], err = r.value(t.of, e, depth+1); err != nil {
				return v, fmt.Errorf("element %d: %w", k, err)
			}
		}
		return value.ListOf(list), nil
	case map[string]any:
		pairs := r.mem.Values(2 * len(x))
		for k, name := range slices.Sorted(maps.Keys(x)) {
			if pairs[2*k], err = stringOf(vec.Raw(name)); err != nil {
				return v, err
			}
			if pairs[2*k+1], err = r.value(t.member(name), x[name], depth+1); err != nil {
				return v, fmt.Errorf("field %s: %w", name, err)
			}
		}
		return value.ObjectOf(pairs)
	}
	panic(fmt.Sprintf("columnar: the library has decoded %s as %T", t.text(), x))
}

// number returns the value of an int or a long. With infinities, which only SQL has, the greatest date or timestamp and
// its negation are infinite, as DuckDB writes them.
func (t *avroType) number(n int64, infinities bool) (value.Value, error) {
	greatest := int64(math.MaxInt64)
	if t.logical == logicalDate {
		greatest = math.MaxInt32
	}
	switch {
	case !t.isTime():
		return value.IntOf(n), nil
	case infinities && n == greatest:
		return value.Infinity.Value(), nil
	case infinities && n == -greatest:
		return value.NegativeInfinity.Value(), nil
	}
	at, err := value.Epoch(n, t.unit)
	if err != nil {
		return value.Value{}, fmt.Errorf("%s %d: %w", t.text(), n, err)
	}
	return at.Value(), nil
}

// binary returns the value of a bytes or a fixed.
func (t *avroType) binary(b []byte, mem *vec.Arena) (value.Value, error) {
	switch t.logical {
	case logicalDecimal:
		return unscaled(b, t.scale)
	case logicalUUID:
		text := mem.Alloc(36)[:0]
		for _, n := range []int{4, 2, 2, 2} {
			text = append(hex.AppendEncode(text, b[:n]), '-')
			b = b[n:]
		}
		return value.StringOf(vec.Text(hex.AppendEncode(text, b))), nil
	default:
		return value.BytesOf(b), nil
	}
}

// unscaled returns the decimal of a big-endian two's complement integer in units of 10^-scale.
func unscaled(b []byte, scale int) (value.Value, error) {
	negative := len(b) > 0 && b[0]&0x80 != 0
	if len(b) <= 8 {
		var n int64
		if negative {
			n = -1
		}
		for _, c := range b {
			n = n<<8 | int64(c)
		}
		d, err := decimal.New(n, -int32(scale))
		return value.DecimalOf(d), err
	}
	if len(b) > decimal.MaxDigits/2 {
		return value.Value{}, fmt.Errorf("a decimal of %d bytes is longer than %d digits", len(b), decimal.MaxDigits)
	}
	n := new(big.Int).SetBytes(b)
	if negative {
		n.Sub(n, new(big.Int).Lsh(big.NewInt(1), uint(len(b))*8))
	}
	d, err := decimal.FromBig(n, -int32(scale))
	return value.DecimalOf(d), err
}
