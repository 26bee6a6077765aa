package debezium

import "github.com/tridentd/tridentd/internal/base/enc"

// Position locates a change in the database's log. A zero field is unknown.
type Position struct {
	LSN int64 // the log sequence number
	// File and Offset are the number of a MySQL binlog file and the position in it. The rows of one statement can
	// share them, so they only order events against truncates.
	File, Offset int64
	Time         int64 // of the commit, in milliseconds since 1970
}

// Precedes reports whether p is certainly before q. Sequence numbers restart when a database is restored and clocks can
// step back, so two positions have no order if those two disagree.
func (p Position) Precedes(q Position) bool {
	if p.LSN != 0 && q.LSN != 0 {
		return p.LSN < q.LSN && p.Time <= q.Time
	}
	if p.File != 0 && q.File != 0 {
		return (p.File < q.File || p.File == q.File && p.Offset < q.Offset) && p.Time <= q.Time
	}
	return p.Time != 0 && p.Time < q.Time
}

// Append appends the stored form of p.
func (p Position) Append(dst []byte) []byte {
	dst = enc.AppendVarint(enc.AppendVarint(dst, p.LSN), p.File)
	return enc.AppendVarint(enc.AppendVarint(dst, p.Offset), p.Time)
}

// ReadPosition reads what Append has written.
func ReadPosition(r *enc.Reader) Position {
	return Position{r.Varint(), r.Varint(), r.Varint(), r.Varint()}
}
