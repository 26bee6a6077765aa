package value

import (
	"encoding/binary"
	"errors"
	"fmt"
)

// The copy of a database's table can have a value that the column's declared type cannot hold, such as a date in the
// year 20266. Such an unfit value is stored as its text, under a tag of its own. There is no Value for it, so no reader
// can mistake it for something else.

// UnfitError is what a decoder returns for an unfit value. With this error it still returns the bytes that follow, so a
// caller that does not need the value can continue.
type UnfitError struct {
	Text string // as the database writes the value
}

func (e *UnfitError) Error() string {
	return fmt.Sprintf("the declared type cannot hold the value %.100q", e.Text)
}

// IsUnfit reports whether err is or wraps an *UnfitError.
func IsUnfit(err error) bool {
	_, is := errors.AsType[*UnfitError](err)
	return is
}

// AppendBinaryUnfit appends an unfit value in the binary encoding.
func AppendBinaryUnfit(dst, text []byte) []byte {
	return append(binary.AppendUvarint(append(dst, binUnfit), uint64(len(text))), text...)
}

// AppendKeyUnfit appends an unfit value to a key. It sorts after null and before all other values.
func AppendKeyUnfit(dst, text []byte) []byte { return appendEscaped(AppendKeyUnfitPrefix(dst), text) }

// AppendKeyUnfitPrefix appends the bytes that all unfit values in a key begin with.
func AppendKeyUnfitPrefix(dst []byte) []byte { return append(dst, keyUnfit) }
