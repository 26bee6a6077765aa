package schemacodec

import (
	"fmt"
	"reflect"
	"slices"
	"strings"

	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/names"
)

// This file finds the fields of a schema whose names differ from the wanted ones in case or in underscores. See names.Match.

// Spelled returns a path as the schema spells it. The keys of maps are data, and stay as they are.
func (s *AvroSchema) Spelled(path string) string {
	spelled, _ := s.spell(path) // a reader reports the error
	return spelled
}

// Spelled is like AvroSchema.Spelled.
func (m *ProtoMessage) Spelled(path string) string {
	spelled, _ := m.spell(path) // a reader reports the error
	return spelled
}

func (s *AvroSchema) spell(path string) (string, error) { return s.root.spell(path) }

func (t *avroType) spell(path string) (string, error) {
	var fields []string
	for _, b := range t.branches() {
		fields = append(fields, b.fieldNames()...)
	}
	whole, err := names.Match(path, fields, nil) // the name of a Parquet column may contain dots
	first, rest, nested := strings.Cut(path, ".")
	if err != nil || !nested || slices.Contains(fields, whole) {
		return whole, err
	}
	if first, err = names.Match(first, fields, nil); err != nil {
		return path, err
	}
	for _, b := range t.branches() {
		if b.kind == avroMap || b.field(first) >= 0 {
			rest, err = b.member(first).spell(rest)
			break
		}
	}
	return first + "." + rest, err
}

func (m *ProtoMessage) spell(path string) (_ string, err error) {
	parts := strings.Split(path, ".")
	at := m.desc
	var f protoreflect.FieldDescriptor
	for i := 0; i < len(parts) && at != nil && !wellKnown(at).dynamic(); i++ {
		if f != nil && f.IsMap() {
			f = f.MapValue()
			at = f.Message()
			continue
		}
		if parts[i], err = names.Match(parts[i], protoFieldNames(at), nil); err != nil {
			return path, err
		}
		f = at.Fields().ByName(protoreflect.Name(parts[i]))
		if f == nil {
			break
		}
		at = f.Message()
	}
	return strings.Join(parts, "."), nil
}

// respelled returns the targets under the names that a schema has for them. A field fills one column, so a target keeps
// its name if another has the schema's.
func respelled(targets []Target, spell func(path string) (string, error)) ([]Target, error) {
	targets = slices.Clone(targets)
	for i := range targets {
		name, err := spell(targets[i].Name)
		if err != nil {
			return nil, err
		}
		if !slices.ContainsFunc(targets, func(t Target) bool { return t.Name == name }) {
			targets[i].Name = name
		}
	}
	return targets, nil
}

// CheckGoNames fails if the schema has a field of a Go struct only in another spelling. The library matches exact names,
// and would leave that field zero.
func CheckGoNames(s *AvroSchema, t reflect.Type) error {
	wanted := AvroNames(t)
	inSchema := s.Members()
	for _, field := range wanted {
		name, err := names.Match(field, inSchema, wanted)
		if err != nil {
			return err
		}
		if name != field {
			cause := fmt.Errorf("%s has the field %s, which the schema spells %s", t, field, name)
			return batch.WithRemedy(cause, fmt.Sprintf("give it the struct tag avro:%q", name))
		}
	}
	return nil
}
