package schemacodec

import (
	"errors"
	"fmt"
	"math"
	"strconv"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/base/vec"
)

// errUnusual passes a record from the fast path to the library.
var errUnusual = errors.New("the record needs the library")

// protoFast reads the wanted fields of a record straight into columns and skips the others (ADR 0018). It handles
// scalars, lists of scalars, and paths to them through messages and maps, if each occurs as an encoder writes it: a
// singular field at most once, and one member of a oneof.
type protoFast struct {
	root *protoPlan
	mem  *vec.Arena
}

// protoPlan says how one message is read.
type protoPlan struct {
	fields []*protoField
	absent []*node // wanted fields that the message lacks
	// rivals lists, by the number of a oneof's member, the other members that are wanted.
	rivals map[protowire.Number][]*protoField
}

// protoField is a wanted field, or a wanted entry of a map.
type protoField struct {
	desc  protoreflect.FieldDescriptor
	num   protowire.Number
	kind  protoreflect.Kind
	known known
	list  bool
	want  *node
	zero  value.Value   // the value of a scalar that does not occur
	inner *protoPlan    // the plan for a message whose members are wanted
	key   *protoField   // the key field of a map
	keys  []*protoField // the wanted entries of a map
	first *protoField   // the first field of a message that stands for a scalar

	// These describe the current record.
	seen   bool
	values []value.Value
}

// planProto returns nil if the wanted fields need the library.
func planProto(m protoreflect.MessageDescriptor, want *node) *protoPlan {
	if wellKnown(m).dynamic() {
		return nil
	}
	p := &protoPlan{rivals: map[protowire.Number][]*protoField{}}
	for _, w := range want.members {
		d := m.Fields().ByName(protoreflect.Name(w.name))
		if d == nil {
			p.absent = append(p.absent, w)
			continue
		}
		f := planProtoField(d, w)
		if f == nil {
			return nil
		}
		p.fields = append(p.fields, f)
		if o := d.ContainingOneof(); o != nil {
			for i := range o.Fields().Len() {
				if num := o.Fields().Get(i).Number(); num != f.num {
					p.rivals[num] = append(p.rivals[num], f)
				}
			}
		}
	}
	return p
}

func planProtoField(d protoreflect.FieldDescriptor, w *node) *protoField {
	f := newProtoField(d)
	f.want = w
	isScalar := d.Message() == nil || f.known.scalar()
	switch {
	case f.kind == protoreflect.GroupKind:
		return nil
	case isScalar && len(w.members) == 0:
	case isScalar || f.list || w.col != nil:
		return nil
	case d.IsMap():
		f.key = newProtoField(d.MapKey())
		for _, m := range w.members {
			entry := planProtoField(d.MapValue(), m)
			if entry == nil {
				return nil
			}
			f.keys = append(f.keys, entry)
		}
	default:
		f.inner = planProto(d.Message(), w)
		if f.inner == nil {
			return nil
		}
	}
	return f
}

func newProtoField(d protoreflect.FieldDescriptor) *protoField {
	f := &protoField{desc: d, num: d.Number(), kind: d.Kind(), list: d.IsList()}
	if m := d.Message(); m != nil {
		f.known = wellKnown(m)
		if f.known.scalar() {
			f.first = newProtoField(m.Fields().ByNumber(1))
		}
	} else if !f.list && (!d.HasPresence() || d.HasDefault()) {
		f.zero, _ = protoScalar(d, d.Default())
	}
	return f
}

func (r *protoFast) read(b []byte, i int) error { return r.message(r.root, b, i) }

// consumeField splits off the first field of a message. The content of a length-delimited field excludes its length
// prefix.
func consumeField(b []byte) (num protowire.Number, typ protowire.Type, content, rest []byte, err error) {
	num, typ, n := protowire.ConsumeTag(b)
	if n < 0 {
		return 0, 0, nil, nil, fmt.Errorf("a field's number and type: %w", ProtoError(protowire.ParseError(n)))
	}
	b = b[n:]
	if typ == protowire.BytesType {
		content, n = protowire.ConsumeBytes(b)
	} else {
		n = protowire.ConsumeFieldValue(num, typ, b)
		if n >= 0 {
			content = b[:n]
		}
	}
	if n < 0 {
		return 0, 0, nil, nil, fmt.Errorf("field number %d: %w", num, ProtoError(protowire.ParseError(n)))
	}
	return num, typ, content, b[n:], nil
}

func (r *protoFast) message(p *protoPlan, b []byte, i int) error {
	for _, f := range p.fields {
		f.seen, f.values = false, nil
		for _, entry := range f.keys {
			entry.seen = false
		}
	}
	for len(b) > 0 {
		num, typ, content, rest, err := consumeField(b)
		if err != nil {
			return err
		}
		b = rest
		if len(p.rivals) > 0 {
			for _, f := range p.rivals[num] {
				if f.seen {
					return errUnusual
				}
			}
		}
		for _, f := range p.fields {
			if f.num != num {
				continue
			}
			if err := r.field(f, typ, content, i); err != nil {
				return fmt.Errorf("field %s: %w", f.want.name, err)
			}
		}
	}
	for _, w := range p.absent {
		w.setNull(i)
	}
	for _, f := range p.fields {
		if err := f.finish(i); err != nil {
			return fmt.Errorf("field %s: %w", f.want.name, err)
		}
	}
	return nil
}

// finish sets the columns of a list, and of whatever the message did not contain.
func (f *protoField) finish(i int) error {
	switch {
	case f.list:
		return f.want.set(value.ListOf(f.values), i)
	case f.key != nil:
		for _, entry := range f.keys {
			if !entry.seen {
				entry.want.setNull(i)
			}
		}
	case !f.seen:
		return f.want.fill(f.zero, i)
	}
	return nil
}

// field reads one occurrence of a field.
func (r *protoFast) field(f *protoField, typ protowire.Type, b []byte, i int) error {
	switch {
	case f.list:
		return r.elements(f, typ, b)
	case typ != wireType(f.kind):
		return errWire(typ)
	case f.key != nil:
		return r.entry(f, b, i)
	case f.seen:
		return errUnusual
	}
	f.seen = true
	if f.inner != nil {
		return r.message(f.inner, b, i)
	}
	v, err := f.value(b)
	if err != nil {
		return err
	}
	return f.want.set(v, i)
}

// elements adds one element to a list, or several that are packed.
func (r *protoFast) elements(f *protoField, typ protowire.Type, b []byte) error {
	own := wireType(f.kind)
	if typ != own && typ != protowire.BytesType {
		return errWire(typ)
	}
	for typ == own || len(b) > 0 {
		n := len(b)
		if typ != own {
			n = protowire.ConsumeFieldValue(f.num, own, b)
			if n < 0 {
				return fmt.Errorf("element %d: %w", len(f.values), ProtoError(protowire.ParseError(n)))
			}
		}
		v, err := f.value(b[:n])
		if err != nil {
			return fmt.Errorf("element %d: %w", len(f.values), err)
		}
		f.values, b = appendValue(r.mem, f.values, v), b[n:]
		if typ == own {
			break
		}
	}
	return nil
}

// entry reads an entry of a map if it is wanted.
func (r *protoFast) entry(f *protoField, b []byte, i int) error {
	var parts [2][]byte
	if err := splitPair(b, f.key.kind, f.keys[0].kind, &parts); err != nil {
		return err
	}
	if parts[0] == nil || parts[1] == nil {
		return errUnusual
	}
	key := parts[0]
	if f.key.kind != protoreflect.StringKind {
		v, _ := f.key.value(key) // only strings can be invalid
		var buf [24]byte
		if v.Kind() == value.Int {
			key = strconv.AppendInt(buf[:0], v.Int(), 10)
		} else {
			key = []byte(v.String())
		}
	}
	for _, entry := range f.keys {
		if entry.want.name != string(key) {
			continue
		}
		if err := r.field(entry, wireType(entry.kind), parts[1], i); err != nil {
			return fmt.Errorf("field %s: %w", entry.want.name, err)
		}
	}
	return nil
}

// splitPair finds the contents of the fields 1 and 2 of a small message, which have the given kinds.
func splitPair(b []byte, first, second protoreflect.Kind, parts *[2][]byte) error {
	for len(b) > 0 {
		num, typ, content, rest, err := consumeField(b)
		if err != nil {
			return err
		}
		if num > 2 || parts[num-1] != nil || typ != wireType([...]protoreflect.Kind{first, second}[num-1]) {
			return errUnusual
		}
		parts[num-1], b = content, rest
	}
	return nil
}

func wireType(k protoreflect.Kind) protowire.Type {
	switch k {
	case protoreflect.FloatKind, protoreflect.Fixed32Kind, protoreflect.Sfixed32Kind:
		return protowire.Fixed32Type
	case protoreflect.DoubleKind, protoreflect.Fixed64Kind, protoreflect.Sfixed64Kind:
		return protowire.Fixed64Type
	case protoreflect.StringKind, protoreflect.BytesKind, protoreflect.MessageKind:
		return protowire.BytesType
	case protoreflect.GroupKind:
		return protowire.StartGroupType
	default:
		return protowire.VarintType
	}
}

// value converts the content of a scalar, which has the right wire type.
func (f *protoField) value(b []byte) (value.Value, error) {
	var u uint64
	switch wireType(f.kind) {
	case protowire.VarintType:
		u, _ = protowire.ConsumeVarint(b)
	case protowire.Fixed32Type:
		n, _ := protowire.ConsumeFixed32(b)
		u = uint64(n)
	case protowire.Fixed64Type:
		u, _ = protowire.ConsumeFixed64(b)
	default:
	}
	switch f.kind {
	case protoreflect.BoolKind:
		return value.BoolOf(u != 0), nil
	case protoreflect.EnumKind:
		return protoEnum(f.desc.Enum(), protoreflect.EnumNumber(u)), nil
	case protoreflect.Int32Kind, protoreflect.Sfixed32Kind:
		return value.IntOf(int64(int32(u))), nil
	case protoreflect.Sint32Kind:
		return value.IntOf(protowire.DecodeZigZag(u & math.MaxUint32)), nil
	case protoreflect.Uint32Kind, protoreflect.Fixed32Kind:
		return value.IntOf(int64(uint32(u))), nil
	case protoreflect.Int64Kind, protoreflect.Sfixed64Kind:
		return value.IntOf(int64(u)), nil
	case protoreflect.Sint64Kind:
		return value.IntOf(protowire.DecodeZigZag(u)), nil
	case protoreflect.Uint64Kind, protoreflect.Fixed64Kind:
		return value.UintOf(u), nil
	case protoreflect.FloatKind:
		return value.FloatOf(float64(math.Float32frombits(uint32(u)))), nil
	case protoreflect.DoubleKind:
		return value.FloatOf(math.Float64frombits(u)), nil
	case protoreflect.StringKind:
		return stringOf(b)
	case protoreflect.BytesKind:
		return value.BytesOf(b), nil
	default:
		return f.wrapped(b)
	}
}

// wrapped converts a Timestamp, a Duration or a wrapper.
func (f *protoField) wrapped(b []byte) (value.Value, error) {
	var parts [2][]byte
	if err := splitPair(b, f.first.kind, protoreflect.Int32Kind, &parts); err != nil {
		return value.Value{}, err
	}
	if f.known != knownWrapper {
		seconds, _ := protowire.ConsumeVarint(parts[0]) // 0 if the field is absent
		nanos, _ := protowire.ConsumeVarint(parts[1])
		return protoTime(f.known, int64(seconds), int64(int32(nanos)))
	}
	if parts[0] == nil {
		return f.first.zero, nil
	}
	return f.first.value(parts[0])
}
