package updating

import (
	"crypto/sha256"
	"errors"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/internal/base/value"
)

// Change is the insert or the retraction of one row. The operator that takes it defines the encoding of Row.
type Change struct {
	Retract bool
	Row     []byte
}

// Append appends the change as a delta. Deltas can be concatenated.
func (c Change) Append(dst []byte) []byte {
	return enc.AppendBytes(enc.AppendBool(dst, c.Retract), c.Row)
}

// ReadChanges appends the changes in concatenated deltas to dst. Their rows refer to the deltas.
func ReadChanges(dst []Change, deltas ...[]byte) ([]Change, error) {
	for _, d := range deltas {
		r := enc.NewReader(d)
		for len(r.Rest()) > 0 {
			dst = append(dst, Change{Retract: r.Bool(), Row: r.Bytes()})
		}
		if err := r.Err(); err != nil {
			return dst, err
		}
	}
	return dst, nil
}

// ErrNotInserted can only result from a store whose states do not belong together.
var ErrNotInserted = batch.NewError(batch.Permanent, batch.CodeStoreDamaged, "retract",
	errors.New("a row is retracted that the state does not hold"), "rebuild the state with tridentd migrate --rebuild")

// AppendIdentity appends, in the key encoding, the identity of a result that is made of one or two stored rows. The
// numbers tell equal rows apart, and are 0 for an absent row.
func AppendIdentity(dst []byte, numbers [2]uint64, rows [2][]byte) []byte {
	at := len(dst)
	for side, row := range rows {
		dst = enc.AppendBytes(enc.AppendUvarint(dst, numbers[side]), row)
	}
	sum := sha256.Sum256(dst[at:])
	return value.AppendKeyBytes(dst[:at], sum[:16])
}
