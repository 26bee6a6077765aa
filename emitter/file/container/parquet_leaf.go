package container

import (
	"encoding/binary"
	"fmt"
	"math"
	"strconv"

	"github.com/parquet-go/parquet-go"
	"github.com/parquet-go/parquet-go/deprecated"
	"github.com/parquet-go/parquet-go/format"

	"github.com/tridentd/tridentd/internal/base/timefmt"
)

// leafType converts the values of a primitive Parquet column, as valueReader returns them, to Avro.
type leafType struct {
	avro      any
	append    func(dst, v []byte) []byte
	appendKey func(dst, v []byte) []byte // as a string; nil if the values cannot be the keys of a map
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
		return &format.TimestampType{IsAdjustedToUTC: true, Unit: parquet.Millisecond.TimeUnit()}
	case deprecated.TimestampMicros:
		return &format.TimestampType{IsAdjustedToUTC: true, Unit: parquet.Microsecond.TimeUnit()}
	case deprecated.Uint8, deprecated.Uint16, deprecated.Uint32, deprecated.Uint64:
		return &format.IntType{IsSigned: false}
	default:
		return nil
	}
}

// leafTypeOf returns the conversion of a column. id is unique in its schema. A logical type that has no counterpart in
// Avro, or that does not apply to the physical type, is ignored, as the Parquet specification asks.
func (b *schemaBuilder) leafTypeOf(e *format.SchemaElement, id int) *leafType {
	physical := e.Type.V
	isInt := physical == format.Int32 || physical == format.Int64
	isBytes := physical == format.ByteArray || physical == format.FixedLenByteArray
	isFixed := func(size int32) bool { return physical == format.FixedLenByteArray && e.TypeLength.V == size }
	switch t := logicalType(e).(type) {
	case *format.StringType, *format.EnumType, *format.JsonType:
		if isBytes {
			return &leafType{"string", appendBytes, appendBytes}
		}
	case *format.DecimalType:
		if isBytes {
			return &leafType{avro: decimalType(t.Precision, t.Scale), append: appendBytes}
		}
		if isInt {
			return &leafType{avro: decimalType(t.Precision, t.Scale), append: func(dst, v []byte) []byte {
				return binary.BigEndian.AppendUint64(binary.AppendVarint(dst, 8), uint64(integer(v)))
			}}
		}
	case *format.DateType:
		if isInt {
			return &leafType{avro: object{"type": "int", "logicalType": "date"}, append: appendInteger}
		}
	case *format.TimestampType:
		if isInt {
			timestamp := timestampType(unitName(t.Unit))
			if !t.IsAdjustedToUTC {
				timestamp[timefmt.LocalProperty] = true
			}
			return &leafType{avro: timestamp, append: appendInteger}
		}
	case *format.TimeType:
		switch unit := unitName(t.Unit); {
		case unit == "millis" && physical == format.Int32:
			return &leafType{object{"type": "int", "logicalType": "time-millis"}, appendInteger, appendDigits}
		case unit == "micros" && physical == format.Int64:
			return &leafType{object{"type": "long", "logicalType": "time-micros"}, appendInteger, appendDigits}
		}
	case *format.IntType:
		if isInt && !t.IsSigned {
			return unsignedType(physical)
		}
	case *format.UUIDType:
		if isFixed(16) {
			uuid := object{"type": "fixed", "name": fmt.Sprintf("uuid%d", id), "size": 16, "logicalType": "uuid"}
			return &leafType{avro: uuid, append: appendUnchanged}
		}
	case *format.Float16Type:
		if isFixed(2) && !b.halfAsBytes {
			return &leafType{avro: "float", append: appendHalf}
		}
	}
	return physicalType(physical)
}

func physicalType(t format.Type) *leafType {
	switch t {
	case format.Boolean:
		return &leafType{avro: "boolean", append: appendUnchanged}
	case format.Int32:
		return &leafType{"int", appendInteger, appendDigits}
	case format.Int64:
		return &leafType{"long", appendInteger, appendDigits}
	case format.Int96:
		return &leafType{avro: timestampType("micros"), append: appendInt96}
	case format.Float:
		return &leafType{avro: "float", append: appendUnchanged}
	case format.Double:
		return &leafType{avro: "double", append: appendUnchanged}
	default:
		return &leafType{avro: "bytes", append: appendBytes}
	}
}

// unsignedType converts 32 bits to a long, and 64 bits to a decimal.
func unsignedType(physical format.Type) *leafType {
	if physical == format.Int32 {
		return &leafType{avro: "long", append: func(dst, v []byte) []byte {
			return binary.AppendVarint(dst, int64(binary.LittleEndian.Uint32(v)))
		}}
	}
	return &leafType{avro: decimalType(20, 0), append: func(dst, v []byte) []byte {
		return binary.BigEndian.AppendUint64(append(binary.AppendVarint(dst, 9), 0), binary.LittleEndian.Uint64(v))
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

func integer(v []byte) int64 {
	if len(v) == 4 {
		return int64(int32(binary.LittleEndian.Uint32(v)))
	}
	return int64(binary.LittleEndian.Uint64(v))
}

func appendUnchanged(dst, v []byte) []byte { return append(dst, v...) }

func appendInteger(dst, v []byte) []byte { return binary.AppendVarint(dst, integer(v)) }

func appendBytes(dst, v []byte) []byte { return append(binary.AppendVarint(dst, int64(len(v))), v...) }

func appendDigits(dst, v []byte) []byte {
	var buf [20]byte
	return appendBytes(dst, strconv.AppendInt(buf[:0], integer(v), 10))
}

// appendHalf widens an IEEE 754 number of 16 bits to one of 32 bits, which is exact.
func appendHalf(dst, v []byte) []byte {
	half := uint32(binary.LittleEndian.Uint16(v))
	sign := half >> 15
	exponent := half >> 10 & 0x1f
	fraction := half & 0x3ff
	var magnitude uint32
	switch exponent {
	case 0: // zero or subnormal
		magnitude = math.Float32bits(float32(fraction) * 0x1p-24)
	case 0x1f: // infinity or NaN
		magnitude = 0xff<<23 | fraction<<13
	default:
		magnitude = (exponent+127-15)<<23 | fraction<<13
	}
	return binary.LittleEndian.AppendUint32(dst, sign<<31|magnitude)
}

// appendInt96 converts the legacy timestamp of Spark and Hive: nanoseconds of the day, then the Julian day. As in
// Spark, the result has microseconds, because 64 bits of nanoseconds end in the year 2262.
func appendInt96(dst, v []byte) []byte {
	const epochDay, dayMicros = 2_440_588, 24 * 60 * 60 * 1_000_000
	nanos, day := integer(v[:8]), integer(v[8:])
	return binary.AppendVarint(dst, (day-epochDay)*dayMicros+nanos/1000)
}
