// Package failing keeps the rows on which the expressions before an operator fail, so that they fail the views that
// depend on them instead of the run.
//
// A failing row does not reach its operator. The task sends a [Row] to the operator's failure state instead. When the
// row is replaced or deleted, the task of retractions fails on it in the same way, and retracts the Row. A view can be
// read while its own failure state and those of the operators before it are empty. A sink is held unless they are.
//
// # Stored layout
//
// The state has one key, which is empty. Its value is a count and a description: the uvarint number of failing rows,
// then Row.Where and Row.Cause of the first, each with its length, and Row.Code. Earlier releases neither write nor
// read the code. The value is absent if no row fails. Part 0 of the key's index (package index) has such a value for
// each Row.ID.
package failing

import (
	"encoding/binary"
	"strings"

	"github.com/cespare/xxhash/v2"

	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/internal/base/pgerror"
	"github.com/tridentd/tridentd/internal/plan"
)

// Row describes a failing row.
type Row struct {
	// ID is the result of AppendID. It has no text, so a retraction still matches after a message has been reworded.
	ID []byte
	// Where identifies the row for people, and Cause is the message of the expression.
	Where, Cause string
	// Code is the SQLSTATE of the failure, if it has one.
	Code pgerror.Code
}

// These limit the size of a Row, whatever the size of the row that it describes.
const (
	maxKeyBytes  = 64
	maxTextBytes = 500
)

// AppendID appends the identity of a row with the given key. content has all values that the failure depends on.
// Identities sort by the beginning of their keys.
func AppendID(dst, key, content []byte) []byte {
	sum := xxhash.Sum64(key)*31 + xxhash.Sum64(content)
	return binary.BigEndian.AppendUint64(append(dst, key[:min(len(key), maxKeyBytes)]...), sum)
}

// Append appends the row as a plan.Change has it.
func (r Row) Append(dst []byte) []byte {
	dst = enc.AppendBytes(dst, r.ID)
	dst = enc.AppendBytes(dst, shorten(r.Where))
	dst = enc.AppendBytes(dst, shorten(r.Cause))
	return append(dst, r.Code...)
}

// IDOf returns the ID of a row that Append has encoded.
func IDOf(row []byte) []byte {
	r := enc.NewReader(row)
	return r.Bytes()
}

// Delta returns the delta that adds copies of the row to a failure state, or retracts them. Its key is Key.
func (r Row) Delta(copies int64) []byte {
	return plan.Change{Row: r.Append(nil), Weight: copies}.Append(nil)
}

// Key is the only key of a failure state.
var Key = []byte{}

// shorten removes the middle of a long text, because a message ends with its reason.
func shorten(text string) []byte {
	half := maxTextBytes / 2
	if len(text) > maxTextBytes {
		text = strings.ToValidUTF8(text[:half]+" ... "+text[len(text)-half:], "")
	}
	return []byte(text)
}
