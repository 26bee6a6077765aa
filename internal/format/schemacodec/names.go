package schemacodec

import (
	"cmp"
	"reflect"
	"slices"
	"strings"

	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/tridentd/tridentd/internal/base/names"
)

// Members lists the names of a record's own fields, including the maps and records that Fields leaves out.
func (s *AvroSchema) Members() []string { return s.root.optional().fieldNames() }

// Members lists the names of the message's own fields, including the maps and messages that Fields leaves out.
func (m *ProtoMessage) Members() []string { return protoFieldNames(m.desc) }

func protoFieldNames(message protoreflect.MessageDescriptor) []string {
	all := make([]string, message.Fields().Len())
	for i := range all {
		all[i] = string(message.Fields().Get(i).Name())
	}
	return all
}

func (t *avroType) fieldNames() []string {
	all := make([]string, len(t.fields))
	for i, f := range t.fields {
		all[i] = f.name
	}
	return all
}

// MissingInFile returns the paths that the schema in the header of a container file lacks, each with a similar path
// that it has, or "". It returns nil for a header that is not a schema, which the decoder reports.
func MissingInFile(header, paths []string) map[string]string {
	if len(header) != 1 {
		return nil
	}
	s, err := ParseAvroWriter(header[0])
	if err != nil {
		return nil
	}
	return s.Missing(paths)
}

// Missing returns the paths that the schema lacks, each with a similar path that it has, or "".
func (s *AvroSchema) Missing(paths []string) map[string]string {
	missing := map[string]string{}
	for _, path := range paths {
		spelled := s.Spelled(path)
		if !s.yields(spelled) && s.root.field(spelled) < 0 { // the name of a Parquet column may contain dots
			missing[path] = s.root.similar(path)
		}
	}
	return missing
}

// yields reports whether any record can give a path a value. Unlike Has, it looks into the branches of unions.
func (s *AvroSchema) yields(path string) bool {
	isWhole := func(t *avroType) bool { return !t.hasMembers() && t.kind != avroNull }
	return path == wholeValue && slices.ContainsFunc(s.root.branches(), isWhole) || s.root.yields(path)
}

func (t *avroType) yields(path string) bool {
	first, rest, nested := strings.Cut(path, ".")
	return slices.ContainsFunc(t.branches(), func(b *avroType) bool {
		hasFirst := b.kind == avroMap || b.field(first) >= 0
		return hasFirst && (!nested || b.member(first).yields(rest))
	})
}

// Missing returns the paths that the message lacks, each with a similar path that it has, or "".
func (m *ProtoMessage) Missing(paths []string) map[string]string {
	known := m.Members()
	for _, f := range m.Fields() {
		known = append(known, f.Name)
	}
	missing := map[string]string{}
	for _, path := range paths {
		if m.Has(m.Spelled(path)) {
			continue
		}
		if near, ok := names.Nearest(path, known); ok {
			missing[path] = near
		} else {
			missing[path] = ""
		}
	}
	return missing
}

// similar returns a path in t that differs a little from one that t lacks, or "".
func (t *avroType) similar(path string) string {
	first, rest, nested := strings.Cut(path, ".")
	var known []string
	for _, b := range t.branches() {
		known = append(known, b.fieldNames()...)
		if !nested || b.field(first) < 0 {
			continue
		}
		if near := b.member(first).similar(rest); near != "" {
			return first + "." + near
		}
	}
	if near, ok := names.Nearest(first, known); ok && !slices.Contains(known, first) {
		return near
	}
	return ""
}

// AvroNames returns the names of the Avro fields that the library decodes into a struct. It leaves out those of
// embedded and inline structs, and returns nil for another type.
func AvroNames(t reflect.Type) (all []string) {
	if t.Kind() == reflect.Pointer {
		t = t.Elem()
	}
	if t.Kind() != reflect.Struct {
		return nil
	}
	for f := range t.Fields() {
		tag := strings.Split(f.Tag.Get("avro"), ",")
		if f.IsExported() && (!f.Anonymous || tag[0] != "") && tag[0] != "-" && !slices.Contains(tag[1:], "inline") {
			all = append(all, cmp.Or(tag[0], f.Name))
		}
	}
	return all
}
