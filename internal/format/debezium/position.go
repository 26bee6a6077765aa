package debezium

import (
	"cmp"
	"slices"

	"github.com/tridentd/tridentd/internal/base/enc"
)

// Position locates a change in the database's log. A zero field is unknown.
type Position struct {
	// LSN is the log sequence number of a change in PostgreSQL. It orders the changes of one transaction only.
	LSN int64
	// File and Offset are the number of a binlog file and the position in it. Several rows can share them.
	File, Offset int64
	// Time is source.ts_ms. It is the time of the commit or of the statement, or for a snapshot the connector's clock.
	Time int64

	// The fields below exist since semantics version 3.

	// Commit is the position in the database's commit order.
	Commit [2]int64
	// Tx identifies the transaction. If Server is set, the two are a GTID, and Tx rises with that server's commits.
	Tx, Server int64
	// Step numbers the changes of a transaction in Oracle.
	Step int64
	// Snapshot marks a row that a snapshot has read after all commits before Commit.
	Snapshot bool

	// Log identifies the database server whose log the other fields refer to. It is a checksum of source.name, which is
	// the connector's topic.prefix, and exists since semantics version 6.
	Log int64
}

// SameLog reports whether p and q can be in the log of one server. Only then do they have an order.
func (p Position) SameLog(q Position) bool { return p.Log == q.Log || p.Log == 0 || q.Log == 0 }

// InTopic returns p for a table that keeps the rows of each topic apart, even if their servers have the same name.
func (p Position) InTopic(topic string) Position {
	p.Log += identify(topic)
	return p
}

// IsUnknown reports whether nothing is known, except perhaps the Log.
func (p Position) IsUnknown() bool { return p == Position{Log: p.Log} }

// IsBasic reports whether p has only the fields of Basic, and perhaps the Log.
func (p Position) IsBasic() bool {
	return p.Commit == [2]int64{} && p.Tx == 0 && p.Server == 0 && p.Step == 0 && !p.Snapshot
}

// Basic returns the part of p that semantics versions 1 and 2 know.
func (p Position) Basic() Position {
	return Position{LSN: p.LSN, File: p.File, Offset: p.Offset, Time: p.Time}
}

// HasCommit reports whether the position in the commit order is known.
func (p Position) HasCommit() bool { return p.Commit != [2]int64{} }

// IsInLog reports whether more than the time is known.
func (p Position) IsInLog() bool { return p.LSN != 0 || p.File != 0 || p.HasCommit() }

// SameSnapshot reports whether two rows were read by one snapshot. Some versions of Debezium give each row its own time.
// Only a binlog can stand still between two snapshots, and its connector gives all rows of a table one time.
func (p Position) SameSnapshot(q Position) bool {
	if p.File == 0 {
		p.Time = q.Time
	}
	if p.SameLog(q) {
		p.Log = q.Log
	}
	return p == q
}

// Unique reports whether no other change of the same row can have this position.
func (p Position) Unique() bool { return p.LSN != 0 || p.Step != 0 }

// Same reports whether p and q can belong to one event. A connector that repeats an event may report another Commit for
// it in PostgreSQL, and a stored position may lack that field.
func (p Position) Same(q Position) bool {
	if !p.SameLog(q) || p.Basic() != q.Basic() {
		return false
	}
	return p.LSN != 0 || !p.HasCommit() || !q.HasCommit() || compare(p, q) == 0
}

// SameTransaction reports whether p and q belong to one transaction, by the best evidence that both have.
func (p Position) SameTransaction(q Position) bool {
	switch {
	case !p.SameLog(q):
		return false
	case p.Tx != 0 && q.Tx != 0:
		return p.Tx == q.Tx && p.Server == q.Server
	case p.HasCommit() && q.HasCommit():
		return p.Commit == q.Commit
	}
	return p.Time == q.Time
}

// compare orders two positions of one log that have a Commit. It returns 0 if their order is unknown.
func compare(p, q Position) int {
	commits, changes := slices.Compare(p.Commit[:], q.Commit[:]), cmp.Compare(p.LSN, q.LSN)
	if p.Tx == 0 || q.Tx == 0 || p.Server != q.Server {
		return cmp.Or(commits, changes)
	}
	switch {
	case p.Tx != q.Tx && p.Server != 0: // unlike a binlog position, a GTID survives a failover
		return cmp.Compare(p.Tx, q.Tx)
	case p.Tx != q.Tx:
		return cmp.Or(commits, changes)
	case p.File != q.File: // one transaction in the binlogs of two servers
		return 0
	case commits*changes < 0 && p.Time == q.Time: // one transaction before and after a restart of the connector
		return changes
	}
	return cmp.Or(commits, changes, cmp.Compare(p.Step, q.Step))
}

// These tags start the optional parts of a stored position, which come before its LSN. No LSN is negative.
const (
	withLog  = -63
	extended = -64 // the fields of semantics version 3
)

// Append appends the stored form of p. A basic position has the same form in all semantics versions.
func (p Position) Append(dst []byte) []byte {
	if p.Log != 0 || p.LSN == withLog {
		dst = enc.AppendVarint(enc.AppendVarint(dst, withLog), p.Log)
	}
	if !p.IsBasic() || p.LSN == extended {
		for _, n := range [...]int64{extended, p.Commit[0], p.Commit[1], p.Tx, p.Server, p.Step} {
			dst = enc.AppendVarint(dst, n)
		}
		dst = enc.AppendBool(dst, p.Snapshot)
	}
	dst = enc.AppendVarint(enc.AppendVarint(dst, p.LSN), p.File)
	return enc.AppendVarint(enc.AppendVarint(dst, p.Offset), p.Time)
}

// ReadPosition reads what Append has written.
func ReadPosition(r *enc.Reader) (p Position) {
	p.LSN = r.Varint()
	if p.LSN == withLog {
		p.Log = r.Varint()
		p.LSN = r.Varint()
	}
	if p.LSN == extended {
		p.Commit = [2]int64{r.Varint(), r.Varint()}
		p.Tx = r.Varint()
		p.Server = r.Varint()
		p.Step = r.Varint()
		p.Snapshot = r.Bool()
		p.LSN = r.Varint()
	}
	p.File = r.Varint()
	p.Offset = r.Varint()
	p.Time = r.Varint()
	return p
}
