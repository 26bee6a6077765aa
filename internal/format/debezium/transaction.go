package debezium

import (
	"strings"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/format/schemaid"
)

// Transactions are the settings of a source whose transactions are applied whole. They need the connector's
// provide.transaction.metadata=true.
type Transactions struct {
	Commits string // the source that reads the connector's transaction topic
	// Tables, if not empty, are the database tables that the source has events of.
	Tables []string
	// Timeout is how long to wait for the rest of a transaction before it is applied in part; 0 for indefinitely.
	Timeout   time.Duration
	OneServer bool // see Options
	NewReader NewReader
}

// Membership says which transaction a change event belongs to.
type Membership struct {
	ID    string // empty if it belongs to none
	Order int64  // its number in the transaction, from 1; 0 if it is unknown
	Table string // the qualified name; empty if it is unknown

	Server string // source.name; empty if it is unknown
	Global bool   // the ID is a GTID, which no other server uses
}

// Commit is the record that ends a transaction in the transaction topic.
type Commit struct {
	ID     string // empty for any other record
	Counts []Count
}

// Count is the number of a transaction's events for one table.
type Count struct {
	Table  string
	Events int64
}

// TransactionReader reads the metadata of transactions, for one goroutine. A record that it cannot decode belongs to no
// transaction, so its errors are never the record's fault.
type TransactionReader struct {
	events, commits Reader
	mem             vec.Arena
	table           []byte
}

// NewTransactionReader returns a reader for the records of one converter.
func NewTransactionReader(newReader NewReader) *TransactionReader {
	t := new(TransactionReader)
	reader := func(a, b, c string) Reader {
		return newReader([]Column{{Name: a, Kind: vec.Any}, {Name: b, Kind: vec.Any}, {Name: c, Kind: vec.Any}}, &t.mem)
	}
	t.events, t.commits = reader("op", "source", "transaction"), reader("status", "id", "data_collections")
	return t
}

// SetLookups implements schemaid.Decoder.
func (t *TransactionReader) SetLookups(l *schemaid.Lookups) {
	schemaid.Announce(t.events, l)
	schemaid.Announce(t.commits, l)
}

// read returns the three members that a reader wants, or nulls.
func (t *TransactionReader) read(with Reader, r *batch.Record) (a, b, c value.Value, _ error) {
	t.mem.Reset()
	p := Parts{Before: t.mem.Values(3)}
	if r.Value == nil {
		return a, b, c, nil
	}
	if err := with.ReadKey(r, &p); err != nil {
		return a, b, c, unlessBadRecord(err)
	}
	return p.Before[0], p.Before[1], p.Before[2], nil
}

// Event reads a change event. The result is valid until the reader's next use.
func (t *TransactionReader) Event(r *batch.Record) (m Membership, _ error) {
	op, origin, block, err := t.read(t.events, r)
	if err != nil || origin.Kind() != value.Object {
		return m, err
	}
	var source Source
	for i := srcDB; i < len(source); i++ {
		source[i] = member(origin, SourceFields[i])
	}
	t.table = source.appendTable(t.table[:0])
	m.Table = vec.Text(t.table)
	m.Server = textOf(member(origin, SourceFields[srcName]))
	m.Global = textOf(member(origin, SourceFields[srcGTID])) != ""
	if block.Kind() != value.Object || operations[textOf(op)] == OpSnapshot {
		return m, nil
	}
	m.ID, m.Order = transactionID(textOf(member(block, "id"))), intOf(member(block, "total_order"))
	return m, nil
}

// Commit reads a record of the transaction topic. The result does not refer to the record.
func (t *TransactionReader) Commit(r *batch.Record) (c Commit, _ error) {
	status, id, tables, err := t.read(t.commits, r)
	if err != nil || textOf(status) != "END" {
		return c, err
	}
	c.ID = strings.Clone(transactionID(textOf(id)))
	if tables.Kind() != value.List {
		return c, nil
	}
	for _, table := range tables.List() {
		if table.Kind() == value.Object {
			c.Counts = append(c.Counts, Count{strings.Clone(textOf(member(table, "data_collection"))), intOf(member(table, "event_count"))})
		}
	}
	return c, nil
}

func intOf(v value.Value) int64 {
	if v.Kind() != value.Int {
		return 0
	}
	return v.Int()
}

// transactionID returns what all records of a transaction share. For PostgreSQL, the ID is the transaction's number and
// the record's own LSN. The IDs of other databases have colons too, but not between two decimal numbers.
func transactionID(id string) string {
	if tx, lsn, ok := strings.Cut(id, ":"); ok && number(tx, 10) > 0 && (number(lsn, 10) > 0 || lsn == "null") {
		return tx
	}
	return id
}

// SameTable reports whether two names can be those of one table. The name in an event, or the name of a topic, may have
// more qualifiers than the name in a Commit.
func SameTable(a, b string) bool {
	if len(a) < len(b) {
		a, b = b, a
	}
	qualifiers, ok := strings.CutSuffix(a, b)
	return ok && b != "" && (qualifiers == "" || strings.HasSuffix(qualifiers, "."))
}
