package lake

import (
	"bytes"
	"cmp"
	"fmt"
	"math"
	"slices"
	"unicode/utf8"

	"github.com/apache/iceberg-go"
	"github.com/apache/iceberg-go/table"
	"github.com/parquet-go/parquet-go"

	"github.com/tridentd/tridentd/internal/format/parquetrow"
)

// Readers skip files by their statistics, so those are computed from the values: Parquet's footer has no count of NaNs.
// A list has no statistics, which readers take as "anything".

// metricsMode is the number of characters or bytes that a column's bounds may have, or one of these.
type metricsMode int

const (
	noMetrics  metricsMode = -1
	onlyCounts metricsMode = 0
	fullBounds metricsMode = math.MaxInt
)

// newStatistics returns empty statistics that follow the table's properties.
func (t *Table) newStatistics(fields []parquetrow.Field) []columnStatistics {
	schema, properties := t.current.Schema(), t.current.Properties()
	all := make([]columnStatistics, len(fields))
	for i := range fields {
		all[i] = columnStatistics{field: &fields[i], mode: metricsModeOf(&fields[i], schema, properties)}
	}
	return all
}

func metricsModeOf(f *parquetrow.Field, schema *iceberg.Schema, properties iceberg.Properties) metricsMode {
	name, isColumn := schema.FindColumnName(f.ID)
	text := cmp.Or(properties[table.MetricsModeColumnConfPrefix+"."+name], properties[table.DefaultWriteMetricsModeKey])
	switch {
	case f.Type == parquetrow.TypeList:
		return noMetrics
	case !isColumn: // readers find a delete file's target by the bounds of its path
		return fullBounds
	case text == "none":
		return noMetrics
	case text == "counts", f.Type == parquetrow.TypeUUID: // readers disagree on the order of UUIDs
		return onlyCounts
	case text == "full":
		return fullBounds
	}
	length := 16
	_, _ = fmt.Sscanf(text, "truncate(%d)", &length) // any other text leaves the default
	return metricsMode(length)
}

// columnStatistics describes the values of one column of a file.
type columnStatistics struct {
	field               *parquetrow.Field
	mode                metricsMode
	nulls, nans, others int64

	// The bounds of the other values. One pair is used, depending on the type.
	lowInt, highInt     int64
	lowFloat, highFloat float64
	low, high           []byte
}

func (s *columnStatistics) add(v parquet.Value) {
	switch {
	case s.mode == noMetrics:
	case v.IsNull():
		s.nulls++
	default:
		s.addValue(v)
	}
}

func (s *columnStatistics) addValue(v parquet.Value) {
	switch v.Kind() {
	case parquet.Boolean, parquet.Int32:
		s.addInt(int64(v.Int32()))
	case parquet.Int64:
		s.addInt(v.Int64())
	case parquet.Float:
		s.addFloat(float64(v.Float()))
	case parquet.Double:
		s.addFloat(v.Double())
	case parquet.FixedLenByteArray:
		s.addBytes(v.ByteArray(), compareSigned)
	default:
		s.addBytes(v.ByteArray(), bytes.Compare)
	}
}

func (s *columnStatistics) addInt(n int64) {
	if s.others == 0 {
		s.lowInt, s.highInt = n, n
	}
	s.lowInt = min(s.lowInt, n)
	s.highInt = max(s.highInt, n)
	s.others++
}

func (s *columnStatistics) addFloat(n float64) {
	if math.IsNaN(n) {
		s.nans++
		return
	}
	if s.others == 0 {
		s.lowFloat, s.highFloat = n, n
	}
	s.lowFloat = min(s.lowFloat, n) // as in Iceberg, -0 is less than +0
	s.highFloat = max(s.highFloat, n)
	s.others++
}

func (s *columnStatistics) addBytes(b []byte, compare func(a, b []byte) int) {
	if s.others == 0 || compare(b, s.low) < 0 {
		s.low = append(s.low[:0], b...)
	}
	if s.others == 0 || compare(b, s.high) > 0 {
		s.high = append(s.high[:0], b...)
	}
	s.others++
}

// compareSigned compares big-endian integers of one length.
func compareSigned(a, b []byte) int {
	return cmp.Or(cmp.Compare(int8(a[0]), int8(b[0])), bytes.Compare(a, b))
}

// bounds returns the bounds in Iceberg's encoding. The upper one is nil if no short value is great enough.
func (s *columnStatistics) bounds() (low, high []byte) {
	length := int(s.mode)
	low = append([]byte{}, s.low...)
	switch s.field.Type {
	case parquetrow.TypeBool:
		return []byte{byte(s.lowInt)}, []byte{byte(s.highInt)}
	case parquetrow.TypeInt32, parquetrow.TypeDate:
		return parquet.Int32Value(int32(s.lowInt)).Bytes(), parquet.Int32Value(int32(s.highInt)).Bytes()
	case parquetrow.TypeInt, parquetrow.TypeTimestampMicros, parquetrow.TypeLocalTimestamp, parquetrow.TypeTime:
		return parquet.Int64Value(s.lowInt).Bytes(), parquet.Int64Value(s.highInt).Bytes()
	case parquetrow.TypeFloat32:
		return parquet.FloatValue(float32(s.lowFloat)).Bytes(), parquet.FloatValue(float32(s.highFloat)).Bytes()
	case parquetrow.TypeFloat:
		return parquet.DoubleValue(s.lowFloat).Bytes(), parquet.DoubleValue(s.highFloat).Bytes()
	case parquetrow.TypeDecimal:
		return shortestSigned(s.low), shortestSigned(s.high)
	case parquetrow.TypeBytes:
		return low[:min(len(low), length)], bytesAbove(s.high, length)
	default:
		return firstRunes(low, length), textAbove(s.high, length)
	}
}

// shortestSigned removes the leading bytes of an integer that only repeat its sign.
func shortestSigned(b []byte) []byte {
	for len(b) > 1 && int8(b[0]) == int8(b[1])>>7 {
		b = b[1:]
	}
	return b
}

func firstRunes(text []byte, n int) []byte {
	end := 0
	for ; n > 0 && end < len(text); n-- {
		_, size := utf8.DecodeRune(text[end:])
		end += size
	}
	return text[:end]
}

// bytesAbove returns at most n bytes that are not less than b, or nil.
func bytesAbove(b []byte, n int) []byte {
	if len(b) <= n {
		return append([]byte{}, b...)
	}
	for i := n - 1; i >= 0; i-- {
		if b[i] < math.MaxUint8 {
			return append(slices.Clone(b[:i]), b[i]+1)
		}
	}
	return nil
}

// textAbove returns at most n characters that are not less than a text, or nil.
func textAbove(text []byte, n int) []byte {
	start := firstRunes(text, n)
	if len(start) == len(text) {
		return append([]byte{}, text...)
	}
	for len(start) > 0 {
		last, size := utf8.DecodeLastRune(start)
		start = start[:len(start)-size]
		if utf8.ValidRune(last + 1) {
			return utf8.AppendRune(slices.Clone(start), last+1)
		}
	}
	return nil
}

// describe adds the statistics of a file's columns to its description.
func describe(file *iceberg.DataFileBuilder, columns []columnStatistics) {
	values, nulls := map[int]int64{}, map[int]int64{}
	nans := map[int]int64{}
	lows, highs := map[int][]byte{}, map[int][]byte{}
	for i := range columns {
		s := &columns[i]
		if s.mode == noMetrics {
			continue
		}
		id := s.field.ID
		values[id] = s.nulls + s.nans + s.others
		nulls[id] = s.nulls
		if s.field.Type == parquetrow.TypeFloat || s.field.Type == parquetrow.TypeFloat32 {
			nans[id] = s.nans
		}
		if s.mode <= onlyCounts || s.others == 0 {
			continue
		}
		low, high := s.bounds()
		lows[id] = low
		if high != nil {
			highs[id] = high
		}
	}
	file.ValueCounts(values).NullValueCounts(nulls).NaNValueCounts(nans).LowerBoundValues(lows).UpperBoundValues(highs)
}
