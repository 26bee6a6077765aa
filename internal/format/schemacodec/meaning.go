package schemacodec

import (
	"strings"
	"time"

	"google.golang.org/protobuf/reflect/protoreflect"
)

// Meaning is what a schema says about a field, or about the elements of a list, that their values do not show.
type Meaning struct {
	// Unit is the unit of an integer that is a duration or a time of day; otherwise 0.
	Unit time.Duration
	// Dynamic is set if the field can hold values of several kinds, among which a string is just one.
	Dynamic bool
	// Date is set for a date of Avro, which is read as a timestamp.
	Date bool
	// Precision and Scale are those of a decimal of Avro.
	Precision, Scale int

	isDuration             bool
	isLocalTime, isInstant bool
}

// IsDuration reports whether a field is a duration of Avro, which is read as bytes. It is a function because the public
// API reaches the members of Meaning.
func IsDuration(m Meaning) bool { return m.isDuration }

// IsLocalTime reports whether a field is a date, or a timestamp without a zone.
func IsLocalTime(m Meaning) bool { return m.isLocalTime }

// IsInstant reports whether a field is any other timestamp.
func IsInstant(m Meaning) bool { return m.isInstant }

// Meaning returns the Meaning of the field with the given path.
func (s *AvroSchema) Meaning(path string) Meaning {
	path = s.Spelled(path)
	t := s.root.optional()
	names := []string{path}
	if t.field(path) < 0 {
		names = strings.Split(path, ".")
	}
	for _, name := range names {
		if t.kind != avroMap && t.field(name) < 0 {
			return Meaning{}
		}
		t = t.member(name).optional()
	}
	if t.kind == avroArray {
		t = t.of.optional()
	}
	if t.logical != plainType {
		return Meaning{
			Date: t.logical == logicalDate, Precision: t.digits, Scale: t.scale,
			isLocalTime: t.isTime() && t.local, isInstant: t.isTime() && !t.local,
		}
	}
	return Meaning{Unit: t.unit, Dynamic: t.kind == avroUnion, isDuration: t.isDuration}
}

// Meaning returns the Meaning of the field with the given path.
func (m *ProtoMessage) Meaning(path string) Meaning {
	at := m.desc
	var f protoreflect.FieldDescriptor
	for name := range strings.SplitSeq(m.Spelled(path), ".") {
		if f != nil && f.IsMap() {
			f = f.MapValue()
		} else {
			f = at.Fields().ByName(protoreflect.Name(name))
		}
		if f == nil || f.Message() == nil {
			return Meaning{}
		}
		at = f.Message()
		if wellKnown(at).dynamic() {
			return Meaning{Dynamic: true}
		}
	}
	if wellKnown(at) == knownDuration {
		return Meaning{Unit: time.Nanosecond}
	}
	return Meaning{isInstant: wellKnown(at) == knownTime}
}
