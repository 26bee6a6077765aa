package icebergsource

import (
	"cmp"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"math"
	"strconv"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/iceberg-go"

	"github.com/tridentd/tridentd/internal/base/timefmt"
)

// This file encodes the Arrow arrays that the library returns as Avro records. Their types are those that package container
// gives the same Parquet columns, so that the same decoders read them.

// rowFormat is the encoding of some columns.
type rowFormat struct {
	header  []string // the Avro schema
	columns []string // their names in the scanned schema
	ids     map[int]bool
	codecs  []codec
}

// codec is the encoding of a type.
type codec struct {
	avro any
	// bind returns the function that appends the values of an array.
	bind func(arrow.Array) appender
}

// appender appends the value at an index of an array.
type appender func(dst []byte, i int) []byte

// object is a JSON object of an Avro schema.
type object = map[string]any

// newRowFormat returns the format of some columns. nameOf has the names that fields get in place of their own, by ID.
func newRowFormat(fields []iceberg.NestedField, nameOf map[int]string) (rowFormat, error) {
	avro, codecs, err := recordOf(0, fields, nameOf)
	if err != nil {
		return rowFormat{}, err
	}
	text, err := json.Marshal(avro)
	format := rowFormat{header: []string{string(text)}, codecs: codecs, ids: map[int]bool{}}
	for _, f := range fields {
		format.columns = append(format.columns, f.Name)
		format.ids[f.ID] = true
	}
	return format, err
}

// appenderOf returns the function that appends the rows of a batch.
func (f *rowFormat) appenderOf(rows arrow.RecordBatch) appender {
	return appendFields(f.codecs, rows.Column)
}

func appendFields(codecs []codec, arrayAt func(int) arrow.Array) appender {
	fields := make([]appender, len(codecs))
	for i, c := range codecs {
		fields[i] = c.bind(arrayAt(i))
	}
	return func(dst []byte, i int) []byte {
		for _, appendField := range fields {
			dst = appendField(dst, i)
		}
		return dst
	}
}

func recordOf(id int, fields []iceberg.NestedField, nameOf map[int]string) (avro object, codecs []codec, _ error) {
	members := []object{}
	for _, f := range fields {
		c, err := nullable(f, nameOf)
		if err != nil {
			return nil, nil, fmt.Errorf("the column %s: %w", f.Name, err)
		}
		codecs = append(codecs, c)
		members = append(members, object{"name": cmp.Or(nameOf[f.ID], f.Name), "type": c.avro})
	}
	return object{"type": "record", "name": "group" + strconv.Itoa(id), "fields": members}, codecs, nil
}

// nullable returns the codec of a field. It is a union with null even if the field is required, because that may be so only
// since some files were written.
func nullable(f iceberg.NestedField, nameOf map[int]string) (codec, error) {
	if _, isUnknown := f.Type.(iceberg.UnknownType); isUnknown {
		return codec{"null", func(arrow.Array) appender { return func(dst []byte, _ int) []byte { return dst } }}, nil
	}
	content, err := codecOf(f, nameOf)
	bind := func(a arrow.Array) appender {
		appendContent := content.bind(a)
		hasNulls := a.NullN() > 0
		return func(dst []byte, i int) []byte {
			const nullBranch, contentBranch = 0, 2
			if hasNulls && a.IsNull(i) {
				return append(dst, nullBranch)
			}
			return appendContent(append(dst, contentBranch), i)
		}
	}
	return codec{[]any{"null", content.avro}, bind}, err
}

func codecOf(f iceberg.NestedField, nameOf map[int]string) (codec, error) {
	switch t := f.Type.(type) {
	case iceberg.BooleanType:
		return codec{"boolean", bindBoolean}, nil
	case iceberg.Int32Type:
		return codec{"int", bindInteger[int32]}, nil
	case iceberg.Int64Type:
		return codec{"long", bindInteger[int64]}, nil
	case iceberg.Float32Type:
		return codec{"float", bindFloat}, nil
	case iceberg.Float64Type:
		return codec{"double", bindDouble}, nil
	case iceberg.DecimalType:
		return codec{object{"type": "bytes", "logicalType": "decimal", "precision": t.Precision(), "scale": t.Scale()}, bindDecimal}, nil
	case iceberg.DateType:
		return codec{object{"type": "int", "logicalType": "date"}, bindInteger[arrow.Date32]}, nil
	case iceberg.TimeType:
		return codec{object{"type": "long", "logicalType": "time-micros"}, bindInteger[arrow.Time64]}, nil
	case iceberg.TimestampType:
		return localTimestamp("micros"), nil
	case iceberg.TimestampNsType:
		return localTimestamp("nanos"), nil
	case iceberg.TimestampTzType:
		return timestamp("micros"), nil
	case iceberg.TimestampTzNsType:
		return timestamp("nanos"), nil
	case iceberg.StringType:
		return codec{"string", bindSized[string]}, nil
	case iceberg.BinaryType, iceberg.FixedType:
		return codec{"bytes", bindSized[[]byte]}, nil
	case iceberg.UUIDType:
		return codec{object{"type": "fixed", "name": "uuid" + strconv.Itoa(f.ID), "size": 16, "logicalType": "uuid"}, bindUUID}, nil
	case *iceberg.StructType:
		avro, members, err := recordOf(f.ID, t.Fields(), nameOf)
		return codec{avro, func(a arrow.Array) appender { return appendFields(members, a.(*array.Struct).Field) }}, err
	case *iceberg.ListType:
		element, err := nullable(t.ElementField(), nameOf)
		return codec{object{"type": "array", "items": element.avro}, bindRepeated(element.bind)}, err
	case *iceberg.MapType:
		return mapOf(f.ID, t, nameOf)
	}
	return codec{}, fmt.Errorf("its type %s is not supported", f.Type)
}

func timestamp(unit string) codec {
	return codec{object{"type": "long", "logicalType": "timestamp-" + unit}, bindInteger[arrow.Timestamp]}
}

func localTimestamp(unit string) codec {
	c := timestamp(unit)
	c.avro.(object)[timefmt.LocalProperty] = true
	return c
}

// mapOf returns the codec of a map. One whose keys are not strings is a list of records.
func mapOf(id int, t *iceberg.MapType, nameOf map[int]string) (codec, error) {
	entry, members, err := recordOf(id, []iceberg.NestedField{t.KeyField(), t.ValueField()}, nameOf)
	if err != nil {
		return codec{}, err
	}
	avro := object{"type": "array", "items": entry}
	if _, isString := t.KeyType.(iceberg.StringType); isString {
		avro = object{"type": "map", "values": members[1].avro}
		members[0].bind = bindSized[string]
	}
	bindEntry := func(a arrow.Array) appender { return appendFields(members, a.(*array.Struct).Field) }
	return codec{avro, bindRepeated(bindEntry)}, nil
}

func bindRepeated(bindElement func(arrow.Array) appender) func(arrow.Array) appender {
	return func(a arrow.Array) appender {
		lists := a.(array.ListLike)
		appendElement := bindElement(lists.ListValues())
		return func(dst []byte, i int) []byte {
			start, end := lists.ValueOffsets(i)
			if start < end {
				dst = binary.AppendVarint(dst, end-start)
			}
			for j := start; j < end; j++ {
				dst = appendElement(dst, int(j))
			}
			return append(dst, 0)
		}
	}
}

// values is an Arrow array of T.
type values[T any] interface{ Value(i int) T }

func bindBoolean(a arrow.Array) appender {
	booleans := a.(*array.Boolean)
	return func(dst []byte, i int) []byte {
		if booleans.Value(i) {
			return append(dst, 1)
		}
		return append(dst, 0)
	}
}

func bindInteger[T ~int32 | ~int64](a arrow.Array) appender {
	integers := a.(values[T])
	return func(dst []byte, i int) []byte { return binary.AppendVarint(dst, int64(integers.Value(i))) }
}

func bindFloat(a arrow.Array) appender {
	floats := a.(*array.Float32).Float32Values()
	return func(dst []byte, i int) []byte {
		return binary.LittleEndian.AppendUint32(dst, math.Float32bits(floats[i]))
	}
}

func bindDouble(a arrow.Array) appender {
	floats := a.(*array.Float64).Float64Values()
	return func(dst []byte, i int) []byte {
		return binary.LittleEndian.AppendUint64(dst, math.Float64bits(floats[i]))
	}
}

// bindDecimal writes a decimal in 8 bytes if it fits, and otherwise in 16.
func bindDecimal(a arrow.Array) appender {
	decimals := a.(*array.Decimal128)
	return func(dst []byte, i int) []byte {
		v := decimals.Value(i)
		if v.HighBits() == int64(v.LowBits())>>63 {
			dst = binary.AppendVarint(dst, 8)
		} else {
			dst = binary.AppendVarint(dst, 16)
			dst = binary.BigEndian.AppendUint64(dst, uint64(v.HighBits()))
		}
		return binary.BigEndian.AppendUint64(dst, v.LowBits())
	}
}

func bindSized[T string | []byte](a arrow.Array) appender {
	sized := a.(values[T])
	return func(dst []byte, i int) []byte {
		v := sized.Value(i)
		return append(binary.AppendVarint(dst, int64(len(v))), v...)
	}
}

func bindUUID(a arrow.Array) appender {
	uuids := a.(array.ExtensionArray).Storage().(*array.FixedSizeBinary)
	return func(dst []byte, i int) []byte { return append(dst, uuids.Value(i)...) }
}
