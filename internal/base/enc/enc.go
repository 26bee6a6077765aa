// Package enc writes and reads the byte layouts of the store. Every value reads back as it was written. Malformed input
// causes an error, and never a panic or an allocation larger than the input.
//
// Integers are LEB128 varints (encoding/binary), byte strings are led by their length. The Key functions encode
// strings so that the bytes sort as the strings do and no encoding is the prefix of another.
package enc

import (
	"encoding/binary"
	"errors"
	"fmt"
	"time"
)

// ErrMalformed is wrapped by every error of a Reader.
var ErrMalformed = errors.New("malformed encoding")

// AppendUvarint appends v in 1 to 10 bytes.
func AppendUvarint(dst []byte, v uint64) []byte { return binary.AppendUvarint(dst, v) }

// AppendVarint appends v zig-zag encoded, in 1 to 10 bytes.
func AppendVarint(dst []byte, v int64) []byte { return binary.AppendVarint(dst, v) }

// AppendUint64 appends v in 8 bytes, big endian: the order of the bytes is the order of the numbers.
func AppendUint64(dst []byte, v uint64) []byte { return binary.BigEndian.AppendUint64(dst, v) }

// AppendBool appends one byte.
func AppendBool(dst []byte, v bool) []byte {
	if v {
		return append(dst, 1)
	}
	return append(dst, 0)
}

// AppendBytes appends b with its length. Nil and empty are the same.
func AppendBytes(dst, b []byte) []byte {
	dst = binary.AppendUvarint(dst, uint64(len(b)))
	return append(dst, b...)
}

// AppendNullable appends b so that nil is read back as nil, and empty as empty.
func AppendNullable(dst, b []byte) []byte {
	if b == nil {
		return append(dst, 0)
	}
	dst = binary.AppendUvarint(dst, uint64(len(b))+1)
	return append(dst, b...)
}

// AppendString appends s with its length.
func AppendString(dst []byte, s string) []byte {
	dst = binary.AppendUvarint(dst, uint64(len(s)))
	return append(dst, s...)
}

// AppendTime appends t to the nanosecond; the location is lost.
func AppendTime(dst []byte, t time.Time) []byte {
	dst = binary.AppendVarint(dst, t.Unix())
	return binary.AppendUvarint(dst, uint64(t.Nanosecond()))
}

// AppendKeyString appends s escaped: 0x00 becomes 0x00 0xff, and 0x00 0x01 ends it.
func AppendKeyString(dst []byte, s string) []byte {
	for i := range len(s) {
		dst = append(dst, s[i])
		if s[i] == 0 {
			dst = append(dst, 0xff)
		}
	}
	return append(dst, 0, 1)
}

// AppendKeyInt32 appends v in 4 bytes that sort as the numbers do.
func AppendKeyInt32(dst []byte, v int32) []byte {
	return binary.BigEndian.AppendUint32(dst, uint32(v)^1<<31)
}

// PrefixEnd returns the smallest byte string above every one that begins with prefix; nil if there is none.
func PrefixEnd(prefix []byte) []byte {
	for i := len(prefix) - 1; i >= 0; i-- {
		if prefix[i] != 0xff {
			end := append([]byte(nil), prefix[:i+1]...)
			end[i]++
			return end
		}
	}
	return nil
}

// Reader decodes values in the order in which they were appended. After the first error every method returns zero
// values, and Err and Done return that error.
type Reader struct {
	b   []byte // nil after an error
	at  int    // the bytes that have been read; shortening b instead would need a write barrier
	err error
}

// NewReader returns a Reader of b. Byte strings that it returns refer to b.
func NewReader(b []byte) *Reader { return &Reader{b: b} }

// Err returns the first error.
func (r *Reader) Err() error { return r.err }

// Done returns the first error. It also returns an error if unread bytes remain.
func (r *Reader) Done() error {
	if r.err == nil && r.left() > 0 {
		r.Fail("%d bytes left over", r.left())
	}
	return r.err
}

// Rest returns what hasn't been read.
func (r *Reader) Rest() []byte { return r.b[r.at:] }

func (r *Reader) left() int { return len(r.b) - r.at }

// Fail makes the reader fail with ErrMalformed, unless it has failed already.
func (r *Reader) Fail(format string, args ...any) {
	if r.err == nil {
		r.err = fmt.Errorf("%w: "+format, append([]any{ErrMalformed}, args...)...)
	}
	r.b, r.at = nil, 0
}

// Uvarint reads what AppendUvarint wrote.
func (r *Reader) Uvarint() uint64 {
	if v, ok := r.small(); ok {
		return v
	}
	v, n := Uvarint(r.Rest())
	if n <= 0 {
		r.Fail("no unsigned varint")
		return 0
	}
	r.at += n
	return v
}

// Varint reads what AppendVarint wrote.
func (r *Reader) Varint() int64 {
	if v, ok := r.small(); ok {
		return Signed(v)
	}
	v, n := Uvarint(r.Rest())
	if n <= 0 {
		r.Fail("no varint")
		return 0
	}
	r.at += n
	return Signed(v)
}

// small reads an unsigned varint if it has only one byte.
func (r *Reader) small() (v uint64, ok bool) {
	if uint(r.at) >= uint(len(r.b)) || r.b[r.at] >= 0x80 {
		return 0, false
	}
	v = uint64(r.b[r.at])
	r.at++
	return v, true
}

// Int32 reads a varint within int32.
func (r *Reader) Int32() int32 {
	v := r.Varint()
	if int64(int32(v)) != v {
		r.Fail("%d is beyond 32 bits", v)
		return 0
	}
	return int32(v)
}

// Uint32 reads an unsigned varint within uint32.
func (r *Reader) Uint32() uint32 {
	v := r.Uvarint()
	if uint64(uint32(v)) != v {
		r.Fail("%d is beyond 32 bits", v)
		return 0
	}
	return uint32(v)
}

// Uint64 reads what AppendUint64 wrote.
func (r *Reader) Uint64() uint64 {
	b := r.take(8)
	if b == nil {
		return 0
	}
	return binary.BigEndian.Uint64(b)
}

// Byte reads one byte.
func (r *Reader) Byte() byte {
	if r.left() == 0 {
		r.take(1) // fails
		return 0
	}
	c := r.b[r.at]
	r.at++
	return c
}

// Bool reads what AppendBool wrote.
func (r *Reader) Bool() bool {
	switch r.Byte() {
	case 0:
		return false
	case 1:
		return r.err == nil
	}
	r.Fail("no boolean")
	return false
}

// Bytes reads what AppendBytes wrote; never nil without an error.
func (r *Reader) Bytes() []byte {
	n, ok := r.small()
	if !ok {
		n = r.Uvarint()
	}
	return r.take(n)
}

// Nullable reads what AppendNullable wrote.
func (r *Reader) Nullable() []byte {
	n := r.Uvarint()
	if r.err != nil || n == 0 {
		return nil
	}
	return r.take(n - 1)
}

// String reads what AppendString wrote.
func (r *Reader) String() string { return string(r.Bytes()) }

// Time reads what AppendTime wrote, in UTC.
func (r *Reader) Time() time.Time {
	sec, nsec := r.Varint(), r.Uvarint()
	if nsec >= 1e9 {
		r.Fail("%d nanoseconds", nsec)
	}
	if r.err != nil {
		return time.Time{}
	}
	return time.Unix(sec, int64(nsec)).UTC()
}

// Count reads the length of a list whose elements each take at least size bytes. size must be positive. It fails if the
// remaining input is too short for such a list, so the caller can safely allocate that many elements.
func (r *Reader) Count(size int) int {
	n := r.Uvarint()
	if r.err == nil && n > uint64(r.left()/size) {
		r.Fail("%d elements announced, %d bytes left", n, r.left())
	}
	if r.err != nil {
		return 0
	}
	return int(n)
}

// KeyString reads what AppendKeyString wrote.
func (r *Reader) KeyString() string {
	var s []byte
	for i := r.at; i < len(r.b); i++ {
		if r.b[i] != 0 {
			s = append(s, r.b[i])
			continue
		}
		if i+1 == len(r.b) {
			break
		}
		i++
		switch r.b[i] {
		case 0xff:
			s = append(s, 0)
		case 1:
			r.at = i + 1
			return string(s)
		default:
			r.Fail("byte %#x after 0x00 in a string of a key", r.b[i])
			return ""
		}
	}
	r.Fail("a string of a key has no end")
	return ""
}

// KeyInt32 reads what AppendKeyInt32 wrote.
func (r *Reader) KeyInt32() int32 {
	b := r.take(4)
	if b == nil {
		return 0
	}
	return int32(binary.BigEndian.Uint32(b) ^ 1<<31)
}

func (r *Reader) take(n uint64) []byte {
	if n > uint64(r.left()) {
		r.Fail("%d bytes announced, %d left", n, r.left())
		return nil
	}
	from := r.at
	r.at += int(n)
	return r.b[from:r.at:r.at]
}
