package container

import (
	"encoding/binary"
	"fmt"
	"math"
	"strconv"

	"github.com/parquet-go/parquet-go"
	"github.com/parquet-go/parquet-go/deprecated"
	"github.com/parquet-go/parquet-go/format"
)

// leafType converts the values of a primitive Parquet column to Avro.
type leafType struct {
	avro      any
	append    func(dst []byte, v parquet.Value) []byte
	appendKey func(dst []byte, v parquet.Value) []byte // as a string; nil if the values cannot be the keys of a map
}

// logicalType returns the logical type of a column, which old writers give only as a converted type.
func logicalType(e *format.SchemaElement) any {
	if e.LogicalType.Value != nil || !e.ConvertedType.Valid {
		return e.LogicalType.Value
	}
	switch e.ConvertedType.V {
	case deprecated.UTF8, deprecated.Enum, deprecated.Json:
		return &format.StringType{}
	case deprecated.Decimal:
		return &format.DecimalType{Scale: e.Scale.V, Precision: e.Precision.V}
	case deprecated.Date:
		return &format.DateType{}
	case deprecated.TimestampMillis:
		return &format.TimestampType{Unit: parquet.Millisecond.TimeUnit()}
	case deprecated.TimestampMicros:
		return &format.TimestampType{Unit: parquet.Microsecond.TimeUnit()}
	case deprecated.Uint8, deprecated.Uint16, deprecated.Uint32, deprecated.Uint64:
		return &format.IntType{IsSigned: false}
	default:
		return nil
	}
}

// leafTypeOf returns the conversion of a column. id is unique in its schema.
func leafTypeOf(e *format.SchemaElement, id int) *leafType {
	physical := e.Type.V
	isInt := physical == format.Int32 || physical == format.Int64
	switch t := logicalType(e).(type) {
	case *format.StringType, *format.EnumType, *format.JsonType:
		if !isInt {
			return &leafType{"string", appendBytes, appendBytes}
		}
	case *format.DecimalType:
		l := &leafType{avro: decimalType(t.Precision, t.Scale), append: appendBytes}
		if isInt {
			l.append = func(dst []byte, v parquet.Value) []byte {
				return binary.BigEndian.AppendUint64(binary.AppendVarint(dst, 8), uint64(integer(v)))
			}
		}
		return l
	case *format.DateType:
		return &leafType{avro: object{"type": "int", "logicalType": "date"}, append: appendInteger}
	case *format.TimestampType:
		return &leafType{avro: timestampType(unitName(t.Unit)), append: appendInteger}
	case *format.IntType:
		if !t.IsSigned {
			return unsignedType(physical)
		}
	case *format.UUIDType:
		if e.TypeLength.V == 16 {
			uuid := object{"type": "fixed", "name": fmt.Sprintf("uuid%d", id), "size": 16, "logicalType": "uuid"}
			return &leafType{avro: uuid, append: func(dst []byte, v parquet.Value) []byte { return append(dst, v.ByteArray()...) }}
		}
	}
	return physicalType(physical)
}

func physicalType(t format.Type) *leafType {
	switch t {
	case format.Boolean:
		return &leafType{avro: "boolean", append: func(dst []byte, v parquet.Value) []byte { return append(dst, v.Byte()) }}
	case format.Int32:
		return &leafType{"int", appendInteger, appendDigits}
	case format.Int64:
		return &leafType{"long", appendInteger, appendDigits}
	case format.Int96:
		return &leafType{avro: timestampType("micros"), append: appendInt96}
	case format.Float:
		return &leafType{avro: "float", append: func(dst []byte, v parquet.Value) []byte {
			return binary.LittleEndian.AppendUint32(dst, math.Float32bits(v.Float()))
		}}
	case format.Double:
		return &leafType{avro: "double", append: func(dst []byte, v parquet.Value) []byte {
			return binary.LittleEndian.AppendUint64(dst, math.Float64bits(v.Double()))
		}}
	default:
		return &leafType{avro: "bytes", append: appendBytes}
	}
}

// unsignedType converts 32 bits to a long, and 64 bits to a decimal.
func unsignedType(physical format.Type) *leafType {
	if physical == format.Int32 {
		return &leafType{avro: "long", append: func(dst []byte, v parquet.Value) []byte {
			return binary.AppendVarint(dst, int64(v.Uint32()))
		}}
	}
	return &leafType{avro: decimalType(20, 0), append: func(dst []byte, v parquet.Value) []byte {
		return binary.BigEndian.AppendUint64(append(binary.AppendVarint(dst, 9), 0), v.Uint64())
	}}
}

func decimalType(precision, scale int32) object {
	return object{"type": "bytes", "logicalType": "decimal", "precision": max(precision, scale, 1), "scale": scale}
}

func timestampType(unit string) object {
	return object{"type": "long", "logicalType": "timestamp-" + unit}
}

func unitName(u format.TimeUnit) string {
	switch u.Value.(type) {
	case *format.MilliSeconds:
		return "millis"
	case *format.MicroSeconds:
		return "micros"
	}
	return "nanos"
}

func integer(v parquet.Value) int64 {
	if v.Kind() == parquet.Int32 {
		return int64(v.Int32())
	}
	return v.Int64()
}

func appendInteger(dst []byte, v parquet.Value) []byte { return binary.AppendVarint(dst, integer(v)) }

func appendBytes(dst []byte, v parquet.Value) []byte {
	b := v.ByteArray()
	return append(binary.AppendVarint(dst, int64(len(b))), b...)
}

func appendDigits(dst []byte, v parquet.Value) []byte {
	var buf [20]byte
	b := strconv.AppendInt(buf[:0], integer(v), 10)
	return append(binary.AppendVarint(dst, int64(len(b))), b...)
}

// appendInt96 converts the legacy timestamp of Spark and Hive: nanoseconds of the day, then the Julian day. As in
// Spark, the result has microseconds, because 64 bits of nanoseconds end in the year 2262.
func appendInt96(dst []byte, v parquet.Value) []byte {
	const epochDay, dayMicros = 2_440_588, 24 * 60 * 60 * 1_000_000
	words := v.Int96()
	nanos := int64(words[1])<<32 | int64(words[0])
	return binary.AppendVarint(dst, (int64(int32(words[2]))-epochDay)*dayMicros+nanos/1000)
}
