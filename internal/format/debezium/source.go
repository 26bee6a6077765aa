package debezium

import (
	"hash/crc32"
	"strconv"
	"strings"

	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/base/vec"
)

// The indices of Source.
const (
	srcConnector = iota
	srcName
	srcTime
	srcLSN
	srcSequence
	srcTx
	srcFile
	srcPos
	srcGTID
	srcCommitLSN
	srcCommitSCN
	srcTxSeq
	srcOrd
	srcWallTime
	srcRow
	srcSnapshot
	srcDB // this field and the following ones name the table
	srcSchema
	srcTable
	srcCollection
)

// SourceFields are the members of an event's source that a Reader reads.
var SourceFields = [...]string{
	srcConnector: "connector", srcTime: "ts_ms", srcLSN: "lsn", srcSequence: "sequence", srcTx: "txId", srcFile: "file",
	srcPos: "pos", srcGTID: "gtid", srcCommitLSN: "commit_lsn", srcCommitSCN: "commit_scn", srcTxSeq: "txSeq",
	srcOrd: "ord", srcWallTime: "wallTime", srcRow: "row", srcSnapshot: "snapshot", srcDB: "db", srcSchema: "schema",
	srcTable: "table", srcCollection: "collection", srcName: "name",
}

// Source holds the values of SourceFields.
type Source [len(SourceFields)]value.Value

func (s *Source) int(field int) int64 {
	if s[field].Kind() != value.Int {
		return 0
	}
	return s[field].Int()
}

func (s *Source) text(field int) string {
	if s[field].Kind() != value.String {
		return ""
	}
	return s[field].Str()
}

// from reports whether the event names the given connector, or none.
func (s *Source) from(connector string) bool {
	name := s.text(srcConnector)
	return name == connector || name == ""
}

// position returns the position of an event. Its Commit is zero if the source has none that can be trusted.
func (s *Source) position(op Op) Position {
	p := Position{LSN: s.int(srcLSN), Time: s.int(srcTime)}
	switch {
	case s.text(srcFile) != "" && s[srcPos].Kind() == value.Int:
		s.readBinlog(&p)
	case s.text(srcSequence) != "" && s.from("postgresql"):
		// The sequence is ["end of the previous commit","LSN"]. An incremental snapshot has it too, without an LSN.
		first, _, _ := strings.Cut(s.text(srcSequence), ",")
		p.Commit[0], p.Tx = number(strings.Trim(first, `[" `), 10), s.int(srcTx)
	case s.text(srcCommitLSN) != "" && s.from("sqlserver"):
		// As in 00000027:00000758:0005. SQL Server does not promise that change_lsn orders a transaction's changes.
		if parts := strings.Split(s.text(srcCommitLSN), ":"); len(parts) == 3 {
			p.Commit = [2]int64{number(parts[0], 16), number(parts[1], 16)<<16 | number(parts[2], 16)}
		}
	case s.text(srcCommitSCN) != "":
		p.Commit[0] = number(s.text(srcCommitSCN), 10)
		p.Tx = identify(s.text(srcTx))
		p.Step = s.int(srcTxSeq)
	case s.int(srcOrd) > 0 && p.Time%1000 == 0 && p.Time != s.int(srcWallTime):
		// MongoDB's cluster time is a second and ord. If ts_ms is the wall time, it may be in another second.
		p.Commit = [2]int64{p.Time / 1000, s.int(srcOrd)}
	}
	if op == OpSnapshot && !p.HasCommit() {
		p = p.Basic()
	} else {
		p.Snapshot = op == OpSnapshot
	}
	p.Log = identify(s.text(srcName))
	return p
}

// Mark is the place of a row in its table's snapshot.
type Mark uint8

// The marks.
const (
	Unmarked Mark = iota
	FirstRow
	InnerRow // early versions of Debezium give the first row this mark too
	LastRow  // also marks the row of a table that has only one
	Incremental
)

var marks = map[string]Mark{
	"first": FirstRow, "first_in_data_collection": FirstRow, "true": InnerRow, "last": LastRow,
	"last_in_data_collection": LastRow, "incremental": Incremental,
}

// number returns Event.Number.
func (s *Source) number() int64 {
	if s[srcRow].Kind() != value.Int {
		return 0
	}
	return 1 + s.int(srcRow)
}

// readBinlog reads the position of MySQL or MariaDB.
func (s *Source) readBinlog(p *Position) {
	name := s.text(srcFile) // as in mysql-bin.000042
	p.File = number(name[strings.LastIndexByte(name, '.')+1:], 10)
	if p.File == 0 {
		return
	}
	p.Offset = s.int(srcPos)
	p.Commit = [2]int64{p.File, p.Offset}
	// A GTID is SERVER:NUMBER in MySQL, and DOMAIN-SERVER-NUMBER in MariaDB, where all servers share the numbers.
	gtid := s.text(srcGTID)
	if i := strings.LastIndexByte(gtid, ':'); i > 0 {
		p.Server, p.Tx = identify(gtid[:i]), number(gtid[i+1:], 10)
	} else if domain, _, ok := strings.Cut(gtid, "-"); ok {
		p.Server, p.Tx = identify(domain), number(gtid[strings.LastIndexByte(gtid, '-')+1:], 10)
	}
}

// appendTable appends the qualified name of the event's table, if it has one.
func (s *Source) appendTable(dst []byte) []byte {
	if s[srcTable].Kind() != value.String && s[srcCollection].Kind() != value.String {
		return dst
	}
	separator := ""
	for _, name := range s[srcDB:] {
		if name.Kind() == value.String {
			dst = append(append(dst, separator...), name.Str()...)
			separator = "."
		}
	}
	return dst
}

// number returns 0 for anything but a positive int64.
func number(text string, base int) int64 {
	n, err := strconv.ParseInt(text, base, 64)
	if err != nil {
		return 0
	}
	return max(n, 0)
}

// identify maps a name to a number that is 0 only for the empty name.
func identify(name string) int64 {
	if name == "" {
		return 0
	}
	return 1 + int64(crc32.ChecksumIEEE(vec.Raw(name)))
}
