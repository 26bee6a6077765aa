package container

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math"

	"github.com/parquet-go/parquet-go"
	"github.com/parquet-go/parquet-go/encoding/alp"
	"github.com/parquet-go/parquet-go/format"
)

// valueReader reads the values of a column's current page.
type valueReader struct {
	// next returns the following value, which is valid until the next call. It is a byte for a boolean, the bytes of a
	// byte array, and otherwise the value's PLAIN encoding, whose size is the column's width.
	next       func() ([]byte, error)
	dictionary dictionary

	// The buffers are reused from page to page.
	lengths, prefixes []int32
	int64s            []int64
	float32s          []float32
	float64s          []float64
	value             []byte
}

func noValue() ([]byte, error) { return nil, errPageShort }

// begin starts a page that has at most the given number of values.
func (v *valueReader) begin(c *column, data []byte, encoding format.Encoding, most int64, memory *budget) (err error) {
	isBytes := c.physical == format.ByteArray || c.physical == format.FixedLenByteArray
	isDictionary := encoding == format.PlainDictionary || encoding == format.RLEDictionary
	v.next = noValue
	switch {
	case len(data) == 0: // all entries are null
	case encoding == format.Plain:
		v.next = plainValues(c, data)
	case isDictionary:
		v.next, err = v.dictionary.values(c, data)
	case encoding == format.RLE && c.physical == format.Boolean:
		v.next = runLengthBooleans(data)
	case encoding == format.ByteStreamSplit && c.width > 0:
		err = v.beginSplit(c.width, data, memory)
	case encoding == format.DeltaBinaryPacked && (c.physical == format.Int32 || c.physical == format.Int64):
		// DuckDB computes the deltas of 32-bit columns in 64 bits. The lower 32 bits are the same either way.
		_, err = decodeDeltas(&v.int64s, data, most, memory, parquet.DeltaBinaryPacked.DecodeInt64)
		v.next = numbers(v.int64s, func(b []byte, n int64) []byte { return binary.LittleEndian.AppendUint64(b, uint64(n))[:c.width] })
	case encoding == format.DeltaLengthByteArray && isBytes:
		v.next, err = v.lengthValues(data, most, memory)
	case encoding == format.DeltaByteArray && isBytes:
		err = v.beginPrefixed(data, most, memory)
	case encoding == format.ALP && c.physical == format.Float:
		err = decodeALP(&v.float32s, data, most, memory, new(alp.Encoding).DecodeFloat)
		v.next = numbers(v.float32s, func(b []byte, f float32) []byte { return binary.LittleEndian.AppendUint32(b, math.Float32bits(f)) })
	case encoding == format.ALP && c.physical == format.Double:
		err = decodeALP(&v.float64s, data, most, memory, new(alp.Encoding).DecodeDouble)
		v.next = numbers(v.float64s, func(b []byte, f float64) []byte { return binary.LittleEndian.AppendUint64(b, math.Float64bits(f)) })
	default:
		return unsupportedEncoding(c, encoding)
	}
	if c.physical == format.FixedLenByteArray && (encoding == format.DeltaLengthByteArray || encoding == format.DeltaByteArray) {
		v.next = ofWidth(c.width, v.next)
	}
	return err
}

func unsupportedEncoding(c *column, encoding format.Encoding) error {
	return unsupported(
		fmt.Sprintf("the Parquet encoding %s (%d) is not supported for the %s column %.80q", encoding, encoding, c.physical, c.path()),
		"write the file with the writer's default encodings")
}

var booleans = []byte{0, 1}

// plainAt returns value i of PLAIN data, for a column whose values all have one size.
func plainAt(c *column, data []byte, i int64) ([]byte, error) {
	if c.physical == format.Boolean {
		if i/8 >= int64(len(data)) {
			return nil, errPageShort
		}
		return booleans[data[i/8]>>(i%8)&1:][:1], nil
	}
	end := (i + 1) * int64(c.width)
	if end > int64(len(data)) {
		return nil, errPageShort
	}
	return data[end-int64(c.width) : end], nil
}

func plainValues(c *column, data []byte) func() ([]byte, error) {
	if c.physical == format.ByteArray {
		return func() (value []byte, _ error) {
			var ok bool
			if value, data, ok = cutSized(data, binary.LittleEndian); !ok {
				return nil, errPageShort
			}
			return value, nil
		}
	}
	i := int64(-1)
	return func() ([]byte, error) {
		i++
		return plainAt(c, data, i)
	}
}

func runLengthBooleans(data []byte) func() ([]byte, error) {
	data, _, _ = cutSized(data, binary.LittleEndian) // if this fails, reading the first value reports the error
	runs := newRunReader(data, 1)
	return func() ([]byte, error) {
		bit, ok := runs.next()
		if !ok {
			return nil, errPageShort
		}
		return booleans[bit&1:][:1], nil
	}
}

// beginSplit starts a page in BYTE_STREAM_SPLIT, which has the first bytes of all values, then the second, and so on.
func (v *valueReader) beginSplit(width int, data []byte, memory *budget) (err error) {
	if len(data)%width != 0 {
		return fmt.Errorf("a page of %d bytes cannot hold values of %d bytes", len(data), width)
	}
	i, count := 0, len(data)/width
	v.next = func() ([]byte, error) {
		if i == count {
			return nil, errPageShort
		}
		for k := range v.value {
			v.value[k] = data[k*count+i]
		}
		i++
		return v.value, nil
	}
	v.value, err = grow(memory, v.value, int64(width))
	return err
}

// numbers returns the values of a page that was decoded as a whole.
func numbers[T any](all []T, appendPlain func([]byte, T) []byte) func() ([]byte, error) {
	buf := make([]byte, 0, 8)
	return func() ([]byte, error) {
		if len(all) == 0 {
			return nil, errPageShort
		}
		buf, all = appendPlain(buf[:0], all[0]), all[1:]
		return buf, nil
	}
}

// lengthValues reads DELTA_LENGTH_BYTE_ARRAY, which has the lengths of all values and then their bytes.
func (v *valueReader) lengthValues(data []byte, most int64, memory *budget) (func() ([]byte, error), error) {
	data, err := decodeDeltas(&v.lengths, data, most, memory, parquet.DeltaBinaryPacked.DecodeInt32)
	lengths := v.lengths
	return func() (value []byte, _ error) {
		if len(lengths) == 0 || lengths[0] < 0 || int(lengths[0]) > len(data) {
			return nil, errPageShort
		}
		value = data[:lengths[0]]
		data = data[lengths[0]:]
		lengths = lengths[1:]
		return value, nil
	}, err
}

// beginPrefixed starts a page in DELTA_BYTE_ARRAY, in which each value starts with a part of the previous one.
func (v *valueReader) beginPrefixed(data []byte, most int64, memory *budget) error {
	data, err := decodeDeltas(&v.prefixes, data, most, memory, parquet.DeltaBinaryPacked.DecodeInt32)
	if err != nil {
		return err
	}
	nextSuffix, err := v.lengthValues(data, most, memory)
	prefixes := v.prefixes
	// v.value is kept from the previous page, to which the first value refers in files of parquet-mr before 1.8.
	v.next = func() ([]byte, error) {
		suffix, err := nextSuffix()
		if err != nil || len(prefixes) == 0 || prefixes[0] < 0 || int(prefixes[0]) > len(v.value) {
			return nil, errPageShort
		}
		had := cap(v.value)
		v.value = append(v.value[:prefixes[0]], suffix...)
		prefixes = prefixes[1:]
		return v.value, memory.reserve(int64(cap(v.value) - had))
	}
	return err
}

// ofWidth checks the size of values whose encoding stores it.
func ofWidth(width int, next func() ([]byte, error)) func() ([]byte, error) {
	return func() ([]byte, error) {
		value, err := next()
		if err == nil && len(value) != width {
			return nil, fmt.Errorf("a value has %d bytes instead of %d", len(value), width)
		}
		return value, err
	}
}

// decodeDeltas decodes the DELTA_BINARY_PACKED integers at the start of data, and returns the bytes after them.
func decodeDeltas[T any](into *[]T, data []byte, most int64, memory *budget, decode func([]T, []byte) ([]T, error)) (rest []byte, err error) {
	count, size, ok := measureDeltas(data)
	if !ok {
		return nil, errors.New("a page has malformed deltas")
	}
	return data[size:], decodeAll(into, data[:size], count, most, memory, decode)
}

// measureDeltas returns the number of the DELTA_BINARY_PACKED integers at the start of data, and their size.
func measureDeltas(data []byte) (count int64, size int, ok bool) {
	ok = true
	varint := func() uint64 {
		v, n := binary.Uvarint(data[size:])
		size, ok = size+max(n, 0), ok && n > 0
		return v
	}
	block := varint()
	miniblocks := varint()
	total := varint()
	_ = varint()
	if !ok || max(block, total) > math.MaxInt32 || miniblocks == 0 || miniblocks > block {
		return 0, 0, false
	}
	perMiniblock := int64(block / miniblocks)
	for left := int64(total) - 1; left > 0; { // the header has the first value
		varint()
		if !ok || miniblocks > uint64(len(data)-size) { // the smallest delta, then the widths of the miniblocks
			return 0, 0, false
		}
		widths := data[size:][:miniblocks]
		size += len(widths)
		for ; len(widths) > 0 && left > 0; widths, left = widths[1:], left-perMiniblock {
			width, available := int64(widths[0]), int64(len(data)-size)
			if min(left, perMiniblock)*width > 8*available { // only the padding of the last one may be missing
				return 0, 0, false
			}
			size += int(min(perMiniblock*width/8, available))
		}
	}
	return int64(total), size, true
}

// decodeALP decodes floats in the encoding ALP.
func decodeALP[T any](into *[]T, data []byte, most int64, memory *budget, decode func([]T, []byte) ([]T, error)) error {
	const countAt = 3
	if len(data) < countAt+4 {
		return errPageShort
	}
	return decodeAll(into, data, int64(binary.LittleEndian.Uint32(data[countAt:])), most, memory, decode)
}

// decodeAll has the library decode count values, after checking that they fit the page and the memory.
func decodeAll[T any](into *[]T, data []byte, count, most int64, memory *budget, decode func([]T, []byte) ([]T, error)) (err error) {
	if count > most {
		return errors.New("a page has more values than its header says")
	}
	if *into, err = grow(memory, *into, count); err != nil {
		return err
	}
	if *into, err = decode((*into)[:0], data); err != nil {
		return errors.New(err.Error()) // a wrapped io.EOF must not be mistaken for the end of the file
	}
	return nil
}

// dictionary is the dictionary page of a column chunk.
type dictionary struct {
	data   []byte
	count  uint32
	starts []uint32 // of byte arrays: where each value starts in data, and where the last one ends
}

// index prepares the lookups in d.data.
func (d *dictionary) index(c *column, h *format.DictionaryPageHeader, memory *budget) (err error) {
	if h.Encoding != format.Plain && h.Encoding != format.PlainDictionary {
		return unsupportedEncoding(c, h.Encoding)
	}
	d.count = uint32(max(h.NumValues, 0))
	if c.physical != format.ByteArray {
		return nil
	}
	if int(d.count) > len(d.data)/4 {
		return errPageShort
	}
	if d.starts, err = grow(memory, d.starts, int64(d.count)+1); err != nil {
		return err
	}
	rest, ok := d.data, true
	for i := range d.starts {
		if !ok {
			return errPageShort
		}
		d.starts[i] = uint32(len(d.data) - len(rest))
		_, rest, ok = cutSized(rest, binary.LittleEndian)
	}
	return nil
}

// values reads a page of indexes, which starts with their width in bits.
func (d *dictionary) values(c *column, data []byte) (func() ([]byte, error), error) {
	if data[0] > 32 {
		return nil, fmt.Errorf("a page has dictionary indexes of %d bits", data[0])
	}
	indexes := newRunReader(data[1:], int(data[0]))
	return func() ([]byte, error) {
		switch i, ok := indexes.next(); {
		case !ok:
			return nil, errPageShort
		case i >= d.count:
			return nil, fmt.Errorf("a page refers to entry %d of a dictionary of %d values", i, d.count)
		case c.physical == format.ByteArray:
			return d.data[d.starts[i]+4 : d.starts[i+1]], nil
		default:
			return plainAt(c, d.data, int64(i))
		}
	}, nil
}
