package plan

import (
	"bytes"
	"slices"
)

// Total describes the only row of an aggregate without groups. As in SQL, that row exists also while the aggregate has
// no input rows. It is then said to be vacant.
//
// The first batch of a run visits the key, and so does each batch that has work for the exchange.
// An Operator is called for it, with or without deltas, and must change nothing if the row is up to date.
// Without an operator, the state gets its Zero if the key is absent, so it must not be Mergeable.
type Total struct {
	// Key is the encoded key of the row.
	Key []byte
	// Eager makes a new pipeline run its first batch without waiting for input.
	Eager bool
}

// vacantMark precedes the cells of a vacant row on their way to Exchange.Next. No cell begins with it.
const vacantMark = 0

// AppendVacant appends the cells of a vacant row as Exchange.Next takes them.
func AppendVacant(dst, cells []byte) []byte { return append(append(dst, vacantMark), cells...) }

// CutVacant returns the cells of a row that Exchange.Next has received from an exchange with a Total.
func CutVacant(row []byte) (cells []byte, vacant bool) {
	return bytes.CutPrefix(row, []byte{vacantMark})
}

// StartsWithoutInput reports whether the first batch runs even without input, so that the totals have their rows.
func (p *Plan) StartsWithoutInput() bool {
	return slices.ContainsFunc(p.Exchanges, func(e *Exchange) bool { return e.Total != nil && e.Total.Eager })
}
