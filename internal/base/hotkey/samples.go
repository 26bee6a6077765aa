package hotkey

import (
	"errors"
	"iter"
	"strings"

	"github.com/cespare/xxhash/v2"

	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/internal/base/value"
)

// Samples is the encoding of a task's samples. It is sent between workers, and never stored.
type Samples []byte

// sample is one row that stands for several.
type sample struct {
	exchange int
	rows     int64
	hash     uint64 // of the whole key
	key      []byte // see shorten
}

func (s Samples) append(exchange int, rows int64, key []byte) Samples {
	s = enc.AppendUvarint(s, uint64(exchange))
	s = enc.AppendVarint(s, rows)
	s = enc.AppendUint64(s, xxhash.Sum64(key))
	return enc.AppendBytes(s, shorten(key))
}

// all yields the samples, up to the first that is malformed.
func (s Samples) all() iter.Seq[sample] {
	return func(yield func(sample) bool) {
		for in := enc.NewReader(s); len(in.Rest()) > 0; {
			next := sample{exchange: int(in.Uint32()), rows: in.Varint(), hash: in.Uint64(), key: in.Bytes()}
			if in.Err() != nil || !yield(next) {
				return
			}
		}
	}
}

const (
	// maxKeyBytes is the size up to which a key is kept whole.
	maxKeyBytes = 256
	// maxValueBytes is how much of each value a longer key keeps.
	maxValueBytes = 100
)

// Omitted stands for a value that cannot be shown, or for the end of a long one.
const Omitted = "…"

// shorten bounds the size of a key. It replaces long values with the start of their text, and drops the last columns if
// that is not enough.
func shorten(key []byte) (short []byte) {
	if len(key) <= maxKeyBytes {
		return key
	}
	for len(key) > 0 && len(short) < maxKeyBytes {
		v, rest, ok := nextValue(key)
		if !ok {
			break
		}
		if len(key)-len(rest) > maxValueBytes {
			v = startOf(v)
		}
		short = value.AppendKey(short, v)
		key = rest
	}
	return short
}

// startOf returns the start of a value's text.
func startOf(v value.Value) value.Value {
	text := value.AppendText(nil, v)
	if len(text) <= maxValueBytes {
		return value.StringOf(string(text))
	}
	return value.StringOf(strings.ToValidUTF8(string(text[:maxValueBytes]), "") + Omitted)
}

// nextValue decodes the first value of a key. One that its type cannot hold becomes its text.
func nextValue(key []byte) (_ value.Value, rest []byte, ok bool) {
	v, rest, err := value.DecodeKey(key)
	if unfit, is := errors.AsType[*value.UnfitError](err); is {
		return value.StringOf(unfit.Text), rest, true
	}
	return v, rest, err == nil
}

// valuesOf decodes a result of shorten.
func valuesOf(key []byte) (all []value.Value) {
	for len(key) > 0 {
		v, rest, ok := nextValue(key)
		if !ok {
			break
		}
		all = append(all, v)
		key = rest
	}
	return all
}
