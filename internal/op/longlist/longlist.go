// Package longlist supports rows with long lists, of which a batch writes only the new values.
//
// An open session or count window stores its lists in chunks. These are rows of the operator's own state, and never change. The window's row holds a Ref to them, which a
// snapshot of the store resolves. Once the window closes, its row is whole and the chunks are deleted.
package longlist

import (
	"bytes"
	"fmt"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/aggcell"
	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/base/remedy"
	"github.com/tridentd/tridentd/internal/base/value"
)

// StateSuffix follows the name of a state of windows in the name of the state that holds its chunks.
const StateSuffix = ".open"

// NodeMark leads the value of a chunk, as it does that of any other node of an operator's state.
const NodeMark = "\x80\x00"

// refMark leads an encoded Ref. It is not the tag of a cell.
const refMark = 0xff

// Ref is a row of cells whose lists begin in chunks.
type Ref struct {
	Owner  []byte   // the operator's key
	Chunks []uint64 // their numbers, from 1, in the order of the values
	Cells  []byte   // with the values that follow those of the chunks
}

// IsRef reports whether the value of an aggregate is an encoded Ref.
func IsRef(b []byte) bool { return len(b) > 0 && b[0] == refMark }

// Append appends the encoding of r.
func (r *Ref) Append(dst []byte) []byte {
	dst = enc.AppendBytes(append(dst, refMark), r.Owner)
	return append(enc.AppendList(dst, r.Chunks, enc.AppendUvarint), r.Cells...)
}

// Parse decodes a value for which IsRef holds. The result refers to b.
func Parse(b []byte) (Ref, error) {
	r := enc.NewReader(b[1:])
	ref := Ref{Owner: r.Bytes(), Chunks: enc.ReadList(r, (*enc.Reader).Uvarint)}
	ref.Cells = r.Rest()
	if r.Err() != nil {
		return Ref{}, corrupt(r.Err())
	}
	return ref, nil
}

// Key returns the key of a chunk. Its last column is negative.
func Key(owner []byte, chunk uint64) []byte {
	return value.AppendKeyInt(bytes.Clone(owner), -int64(chunk))
}

// Whole returns the cells with all their values. get reads a row of the operator's state.
func (r *Ref) Whole(get func(key []byte) ([]byte, bool, error)) ([]byte, error) {
	earlier := make([][]byte, len(r.Chunks))
	for i, chunk := range r.Chunks {
		b, _, err := get(Key(r.Owner, chunk))
		if err != nil {
			return nil, err
		}
		var ok bool
		if earlier[i], ok = bytes.CutPrefix(b, []byte(NodeMark)); !ok {
			return nil, corrupt(fmt.Errorf("chunk %d of key %x is missing", chunk, r.Owner))
		}
	}
	return aggcell.PrependLists(earlier, r.Cells)
}

func corrupt(err error) error {
	return phrase.NewError(batch.Permanent, batch.CodeStoreDamaged, "read a list", err, remedy.Restore)
}
