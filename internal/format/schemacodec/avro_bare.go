package schemacodec

import "encoding/binary"

// IsBare reports whether the schema is "bytes", with or without a logical type. After a schema ID, Confluent's
// serializers write such a value without the length that Avro's encoding begins with.
func (s *AvroSchema) IsBare() bool { return s.root.kind == avroBytes }

// AppendWithLength appends Avro's encoding of a bare value.
func AppendWithLength(dst, bare []byte) []byte { return appendAvroBytes(dst, bare) }

// CutLength makes the encoded bytes at b[start:] a bare value, in place.
func CutLength(b []byte, start int) []byte {
	_, n := binary.Varint(b[start:])
	return append(b[:start], b[start+n:]...)
}

// BareWriter is an AvroWriter for a schema that IsBare, and records that have a schema ID.
type BareWriter struct{ Avro *AvroWriter }

// Write appends row i.
func (w BareWriter) Write(dst []byte, i int) ([]byte, error) {
	b, err := w.Avro.Write(dst, i)
	if err != nil {
		return b, err
	}
	return CutLength(b, len(dst)), nil
}
