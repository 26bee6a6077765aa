package schemacodec

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"
	"google.golang.org/protobuf/types/dynamicpb"

	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/base/vec"
)

// ProtoReader decodes the records of one message type into columns. Only one goroutine may use it.
type ProtoReader struct {
	desc protoreflect.MessageDescriptor
	want *node
	mem  *vec.Arena
	fast *protoFast // nil if the library decodes all records
	err  error      // why no record can be read, or nil
}

// NewProtoReader returns a reader of records of message m. Values refer to the record or are allocated in mem.
func NewProtoReader(m *ProtoMessage, targets []Target, mem *vec.Arena, convert Convert) *ProtoReader {
	targets, err := respelled(targets, m.spell)
	r := &ProtoReader{desc: m.desc, want: tree(targets, convert, nil), mem: mem, err: err}
	if plan := planProto(m.desc, r.want); plan != nil {
		r.fast = &protoFast{root: plan, mem: mem}
	}
	return r
}

// unmarshalOptions do not check required fields, which are null if they are missing, and know no extensions.
var unmarshalOptions = proto.UnmarshalOptions{
	AllowPartial: true, RecursionLimit: maxDepth, Resolver: new(protoregistry.Types),
}

// unmarshal decodes b into m. The library panics on a map entry whose key repeats with another wire type.
func unmarshal(b []byte, m proto.Message) (err error) {
	defer func() {
		if v := recover(); v != nil {
			err = fmt.Errorf("the record is malformed: %v", v)
		}
	}()
	return ProtoError(unmarshalOptions.Unmarshal(b, m))
}

// Read fills row i from a record.
func (r *ProtoReader) Read(b []byte, i int) error {
	if r.err != nil {
		return r.err
	}
	if r.fast != nil {
		if err := r.fast.read(b, i); err == nil || !errors.Is(err, errUnusual) {
			return err
		}
	}
	m := dynamicpb.NewMessage(r.desc)
	if err := unmarshal(b, m); err != nil {
		return err
	}
	return r.fillMembers(r.want, m, i)
}

// ProtoError returns an error of protobuf-go with the same text in every build. The library deliberately varies a
// space.
func ProtoError(err error) error {
	if err == nil {
		return nil
	}
	return errors.New(strings.ReplaceAll(err.Error(), "\u00a0", " "))
}

// fillMembers sets the columns below w from a message. It converts only the wanted parts.
func (r *ProtoReader) fillMembers(w *node, m protoreflect.Message, i int) (err error) {
	for _, inner := range w.members {
		switch f := m.Descriptor().Fields().ByName(protoreflect.Name(inner.name)); {
		case f != nil:
			err = r.fillField(inner, m, f, i)
		case wellKnown(m.Descriptor()).dynamic():
			var v value.Value
			if v, err = r.message(m); err == nil {
				err = (&node{members: []*node{inner}}).fill(v, i)
			}
		default:
			inner.setNull(i)
		}
		if err != nil {
			return fmt.Errorf("field %s: %w", inner.name, err)
		}
	}
	return nil
}

func (r *ProtoReader) fillField(w *node, m protoreflect.Message, f protoreflect.FieldDescriptor, i int) error {
	present, err := presentIn(m, f)
	switch {
	case err != nil:
		return err
	case !present:
		w.setNull(i)
		return nil
	case !f.IsList() && !f.IsMap():
		return r.fillSingle(w, f, m.Get(f), i)
	case f.IsList() || w.col != nil:
		v, err := r.field(m, f)
		if err != nil {
			return err
		}
		if f.IsList() {
			return w.fill(v, i)
		}
		if err := w.set(v, i); err != nil {
			return err
		}
	}
	for _, inner := range w.members {
		inner.setNull(i)
		for key, e := range m.Get(f).Map().Range {
			if key.String() != inner.name {
				continue
			}
			if err := r.fillSingle(inner, f.MapValue(), e, i); err != nil {
				return fmt.Errorf("field %s: %w", inner.name, err)
			}
		}
	}
	return nil
}

// fillSingle sets the columns at and below w from one value of field f.
func (r *ProtoReader) fillSingle(w *node, f protoreflect.FieldDescriptor, x protoreflect.Value, i int) error {
	hasFields := f.Message() != nil && !wellKnown(f.Message()).scalar()
	if w.col != nil || !hasFields {
		v, err := r.single(f, x)
		if err != nil {
			return err
		}
		if !hasFields {
			return w.fill(v, i)
		}
		if err := w.set(v, i); err != nil {
			return err
		}
	}
	return r.fillMembers(w, x.Message(), i)
}

// presentIn reports whether a field has a value, which may be its default. The library treats a field with the wrong
// wire type as unknown, so it would read as its default. No compatible change causes that, and it is an error here.
func presentIn(m protoreflect.Message, f protoreflect.FieldDescriptor) (bool, error) {
	for b := m.GetUnknown(); len(b) > 0; {
		num, typ, n := protowire.ConsumeField(b)
		if n < 0 || num == f.Number() {
			return false, errWire(typ)
		}
		b = b[n:]
	}
	return m.Has(f) || !f.HasPresence() || f.HasDefault(), nil
}

func errWire(typ protowire.Type) error {
	return fmt.Errorf("wire type %d does not match the field's type: the record was written by another schema", typ)
}

// field converts a field of m.
func (r *ProtoReader) field(m protoreflect.Message, f protoreflect.FieldDescriptor) (v value.Value, err error) {
	switch present, err := presentIn(m, f); {
	case !present:
		return v, err
	case f.IsMap():
		return r.entries(f.MapValue(), m.Get(f).Map())
	case !f.IsList():
		return r.single(f, m.Get(f))
	}
	elements := m.Get(f).List()
	list := r.mem.Values(elements.Len())
	for k := range list {
		if list[k], err = r.single(f, elements.Get(k)); err != nil {
			return v, fmt.Errorf("element %d: %w", k, err)
		}
	}
	return value.ListOf(list), nil
}

// entries converts a map whose values are of field f. Its keys become strings.
func (r *ProtoReader) entries(f protoreflect.FieldDescriptor, m protoreflect.Map) (v value.Value, err error) {
	keys := make([]protoreflect.MapKey, 0, m.Len())
	for key := range m.Range {
		keys = append(keys, key)
	}
	slices.SortFunc(keys, func(a, b protoreflect.MapKey) int { return strings.Compare(a.String(), b.String()) })
	pairs := r.mem.Values(2 * len(keys))
	for k, key := range keys {
		if pairs[2*k], err = stringOf(vec.Raw(key.String())); err != nil {
			return v, err
		}
		if pairs[2*k+1], err = r.single(f, m.Get(key)); err != nil {
			return v, fmt.Errorf("field %s: %w", key, err)
		}
	}
	return value.ObjectOf(pairs)
}

// single converts one value of field f.
func (r *ProtoReader) single(f protoreflect.FieldDescriptor, x protoreflect.Value) (value.Value, error) {
	if f.Message() != nil {
		return r.message(x.Message())
	}
	return protoScalar(f, x)
}

func protoScalar(f protoreflect.FieldDescriptor, x protoreflect.Value) (value.Value, error) {
	switch f.Kind() {
	case protoreflect.BoolKind:
		return value.BoolOf(x.Bool()), nil
	case protoreflect.EnumKind:
		return protoEnum(f.Enum(), x.Enum()), nil
	case protoreflect.Uint32Kind, protoreflect.Fixed32Kind, protoreflect.Uint64Kind, protoreflect.Fixed64Kind:
		return value.UintOf(x.Uint()), nil
	case protoreflect.FloatKind, protoreflect.DoubleKind:
		return value.FloatOf(x.Float()), nil
	case protoreflect.StringKind:
		return stringOf(vec.Raw(x.String()))
	case protoreflect.BytesKind:
		return value.BytesOf(x.Bytes()), nil
	default:
		return value.IntOf(x.Int()), nil
	}
}

// protoEnum returns the name of an enum value. A value that a newer producer has added is named by its number.
func protoEnum(e protoreflect.EnumDescriptor, n protoreflect.EnumNumber) value.Value {
	if v := e.Values().ByNumber(n); v != nil {
		return value.StringOf(string(v.Name()))
	}
	return value.StringOf(strconv.Itoa(int(n)))
}

// message converts a message to an object, or to the value that a well-known type stands for.
func (r *ProtoReader) message(m protoreflect.Message) (v value.Value, err error) {
	fields := m.Descriptor().Fields()
	switch kind := wellKnown(m.Descriptor()); kind {
	case knownTime, knownDuration:
		return protoTime(kind, m.Get(fields.ByNumber(1)).Int(), m.Get(fields.ByNumber(2)).Int())
	case knownWrapper, knownStruct, knownList:
		return r.field(m, fields.ByNumber(1))
	case knownValue:
		if f := m.WhichOneof(m.Descriptor().Oneofs().Get(0)); f != nil && f.Enum() == nil {
			return r.field(m, f)
		}
		return v, nil
	case knownDecimal:
		return unscaled(m.Get(fields.ByNumber(1)).Bytes(), int(m.Get(fields.ByNumber(3)).Int()))
	default:
	}
	pairs := r.mem.Values(2 * fields.Len())
	for k := range fields.Len() {
		f := fields.Get(k)
		pairs[2*k] = value.StringOf(string(f.Name()))
		if pairs[2*k+1], err = r.field(m, f); err != nil {
			return v, fmt.Errorf("field %s: %w", f.Name(), err)
		}
	}
	return value.ObjectOf(pairs)
}

// protoTime returns a Timestamp, or a Duration in nanoseconds.
func protoTime(kind known, seconds, nanos int64) (value.Value, error) {
	if kind == knownDuration {
		const most = math.MaxInt64/1_000_000_000 - 1
		if seconds < -most || seconds > most || nanos <= -1e9 || nanos >= 1e9 || min(seconds, nanos) < 0 && max(seconds, nanos) > 0 {
			return value.Value{}, fmt.Errorf("a duration of %d s and %d ns is out of range", seconds, nanos)
		}
		return value.IntOf(seconds*1e9 + nanos), nil
	}
	at, err := value.Unix(seconds, nanos)
	if err != nil || nanos < 0 || nanos >= 1e9 {
		return value.Value{}, fmt.Errorf("%d s and %d ns since 1970: %w", seconds, nanos, value.ErrTimeRange)
	}
	return at.Value(), nil
}
