// Package receiver defines the sources that cannot reread their input, such as a database's replication stream.
//
// An emitter must be able to read any past range again. A Receiver instead writes what its server sends to an Inbox,
// which keeps it in the pipeline's store and provides the emitters (package runtime/inbox). All tables of one Server
// share a receiver, and so one order of transactions. Their records are those of package rowchange.
package receiver

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/tridentd/tridentd/emitter"
	"github.com/tridentd/tridentd/internal/base/cmdline"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/base/sqltype"
)

// Source is a source whose records a Receiver delivers. Its own method Open always fails.
type Source interface {
	emitter.Source
	// Received returns the server, and the name that the source's table has there.
	Received() (server Server, table string)
	// Err says why the source's settings are malformed, or returns nil.
	Err() error
}

// Server is where the records of some sources come from.
type Server interface {
	// Name identifies the server among those of a pipeline, and in its store. It has no address in it.
	Name() string
	// Same reports whether another Server with the same name has the same settings.
	Same(other Server) bool
	// NewReceiver returns the receiver of one run. It does no I/O.
	NewReceiver(env Env, tables []Table) Receiver
	// Snapshot passes a load and the rows of each table to yield, all as of one moment. It changes nothing on the server.
	// A record is valid only during the call.
	Snapshot(ctx context.Context, env Env, tables []Table, yield func(table int, record []byte) error) error
	// Detach removes from the server what a receiver with the given saved state has created there. It returns a line
	// for people about each thing that it has removed or left.
	Detach(ctx context.Context, env Env, saved Saved) (report []string, err error)
}

// Env is the environment of a receiver.
type Env struct {
	Pipeline string
	Logger   hclog.Logger
	// Bounded is set for a run that ends once it has caught up. Receiver.Sync then also updates the status.
	Bounded bool
	// Journaled says that each write to the store is also a write to some server, which may be this one.
	Journaled bool
	// Locked says that the process has taken the pipeline's lock, and that Inbox.Save fails once another one has the
	// store. The receiver may then disconnect its predecessor from the server.
	Locked bool
	// Marked, if set, is called with the position of each Marker.Mark that arrives. It does not block.
	Marked func(position uint64)
	// Adopter is nil if the pipeline cannot change its types.
	Adopter Adopter
}

// Collations has the names of the collations that a file declares for a table.
type Collations struct {
	Default string            // empty if the file sets none
	Columns map[string]string // has each column of texts; the name is empty for the default
}

// Table is what one source reads.
type Table struct {
	Source  string   // its name in the pipeline
	Name    string   // its name on the server
	Columns []string // in the order of the cells of its records
	Key     []string // empty if rows can occur several times
	// Follows says that the server owns the schema: a change of the table must not end the run.
	Follows bool
	// Unread says that only ad hoc queries can read it. Only SQL sets it.
	Unread bool
	// Types has the declared types of Columns and Generated, by name.
	Types map[string]Declared
	// Generated has the columns that queries compute. They are not among Columns. Only SQL sets it.
	Generated []Generated
	// OrderedBy describes the queries that read it and whose rows depend on the order of texts, such as "view best".
	OrderedBy []string
	// Collations says how the pipeline orders its texts. Only SQL sets it.
	Collations *Collations
	// TextUses says what the queries do with the columns that they take for text. Only SQL sets it.
	TextUses []TextUse
	Assumptions
	// IgnoresRowSecurity says that the declaration acknowledges that readers see all rows, whatever its policies say.
	IgnoresRowSecurity bool
	// IgnoresChildren says that the user has accepted that the rows of the table's inheritance children are missing.
	IgnoresChildren bool
	// QueriesChooseChildren says that each query states whether it wants those rows, as SQL does with ONLY. Children are
	// then a fault only for the queries in Assumptions.ReadWithChildren.
	QueriesChooseChildren bool
	// ComparesAsText says that a column which is declared as text is meant as text, whatever its type is on the server.
	ComparesAsText bool
	// CheckValue returns why the declared type of one of the columns does not take a value, which is not null.
	CheckValue func(column string, text []byte) error
	// KeepsUnfit says that such a value fails only what reads it.
	KeepsUnfit bool
	// LossRecord returns the record that says why some columns have no valid values, until the table is copied again. It
	// also ends a suspension.
	LossRecord func(causes map[string]string) []byte
	// NewRangeFilter fails if the declared type cannot hold a bound.
	NewRangeFilter func(*Range) (RangeFilter, error)
	// Range, if it is set, limits a Fork to some rows.
	Range *Range
}

// Generated is a generated column of a table.
type Generated struct {
	Name   string
	Type   sqltype.Type
	Unread bool // no materialized view or sink reads it
	// Matches reports whether the pipeline computes what an expression does for a column of a type. Both are SQL.
	Matches func(expression, typeName string) bool
	// Converted says that it has an adopted type, which rounds or writes values differently from the declared one.
	Converted bool
}

// RemedyLost returns the remedy for a column of Table.LossRecord.
func RemedyLost(source string) phrase.Phrase {
	return phrase.Of("remove the column from the file, or declare it as in the database; if it is so already, "+
		"copy the table again %s", cmdline.Resync.For(source).By())
}

// TextUse is an operation of a query on the values of a column.
type TextUse struct {
	Query     string // such as "view best"
	Column    string
	Operation Operation
}

// Operation is a kind of operation whose meaning depends on the type of its operand.
type Operation uint8

// The operations.
const (
	Equality Operation = iota // including grouping, DISTINCT and the keys of joins
	Order
	NullTest
	Search // for a pattern or a substring
	ToJSON
)

// Declared is how a pipeline declares a column.
type Declared struct {
	// Type reads the values. It is zero for a list of YAML or Go.
	sqltype.Type
	Spelling string // of the type, in the language of the pipeline
	InSQL    bool

	// Only SQL sets these. NotNull and Unread are false for a column of the key.
	NotNull  bool
	Unread   bool // no materialized view or sink reads it
	Adopted  bool // Type is not that of the file: see Adoption
	Ordinary bool // the file declares it as generated: see Adoption.Ordinary
}

// Receiver reads the transactions of one server.
type Receiver interface {
	// Run resumes from in.Saved, and writes to in until ctx ends or it fails. The caller then discards the records
	// since the last Commit. It calls Run again unless the error is a permanent *batch.Error, and at once if it is nil.
	Run(ctx context.Context, in Inbox) error
	// Sync returns once the inbox has a consistent checkpoint that covers all that the server had committed when Sync
	// was called, including changes to the tables' definitions. It lasts across calls of Run, and is safe for concurrent
	// use.
	Sync(ctx context.Context) error
	// Status describes the receiver without doing I/O. It is safe for concurrent use.
	Status() Status
	// Fork returns a second receiver of some tables, which need not be among its own. state is what this one has last
	// saved. It does no I/O, and is safe for concurrent use.
	Fork(state []byte, tables []Table) Fork
}

// ErrNotSubscribed is in the error of a Fork whose original has not begun to follow the server, so that there is no position
// at which the two could meet.
var ErrNotSubscribed = errors.New("the pipeline has not begun to follow the server's changes")

// ErrResubscribing is like ErrNotSubscribed for an original that has followed the server before. Its views may still be
// readable, so the caller should wait for it.
var ErrResubscribing = errors.New("the pipeline is waiting to follow the server's changes again")

// Fork copies tables and then follows their changes, while the receiver that it comes from continues. Their positions
// are comparable. Its Run may be called once, commits all copies before the first change, and leaves nothing on the
// server that could be resumed.
type Fork interface {
	Receiver
	// Join returns the state with which the original receiver follows the fork's tables from a position on. original and
	// own are what the two have last saved. The position must not precede that of the original.
	Join(original, own []byte, position uint64) ([]byte, error)
	// Incomplete returns the tables of which the fork has missed a range, by source. After Join, the original receiver
	// suspends them for that range.
	Incomplete(own []byte) (map[string]Suspension, error)
	// Close is called once, after Run has returned. The server may then stop sending the tables that only the fork has.
	Close()
}

// Fault is a reason why a table cannot be read until the database or the pipeline is corrected.
type Fault struct {
	Cause  string `json:"cause"`
	Remedy string `json:"remedy"`
	// Passing says that the pipeline is correcting itself.
	Passing bool `json:"passing,omitempty"`
}

// Requested is the cause of a suspension that the user has asked for.
const Requested = "a resync was requested"

// Suspension says why the stored rows of a table may differ from the server's.
type Suspension struct {
	Cause  string
	Awaits Repair
	Remedy string // of a Fault
	// Range is empty, or an encoded Range. Only its rows then need the resync, and the receiver still follows the others.
	Range string
}

// Repair is what has to happen next for a suspension to end.
type Repair uint8

// The repairs. A resync follows each of the others.
const (
	Resync     Repair = iota
	Adjustment        // by the pipeline: see Fault.Passing
	Fix               // by the user
)

// Faulty reports whether the suspension lasts until the user acts. s may be nil.
func (s *Suspension) Faulty() bool { return s != nil && s.Awaits == Fix }

// Inbox takes the records of a Receiver. One goroutine calls Append, Commit, Suspend and Wait. Any may call the
// others.
type Inbox interface {
	// Saved returns what the receiver resumes from.
	Saved() Saved
	// Append adds a copy of a record to the current transaction, which may be larger than memory. table is an index in
	// the receiver's tables.
	Append(ctx context.Context, table int, record []byte) error
	// Commit ends the current transaction, which may be empty. It need not be durable yet.
	Commit(ctx context.Context, at Checkpoint) error
	// Suspend says, between two transactions, that the receiver no longer follows some tables. They are given by source.
	// The inbox resyncs those without a fault, from a Fork.
	Suspend(ctx context.Context, tables map[string]Suspension) error
	// Full reports whether the receiver should wait before the next transaction. Wait returns once it need not.
	Full() bool
	Wait(ctx context.Context) error
	// Save makes all committed transactions durable, together with the receiver's own state. It acknowledges the
	// requests in Saved, so the state must reflect them.
	Save(ctx context.Context, state []byte) error
	// Durable returns the position of the last checkpoint that survives a crash. The server may forget what precedes
	// it.
	Durable() uint64
}

// Checkpoint is the end of a transaction.
type Checkpoint struct {
	// Position is where the server's stream continues.
	Position uint64
	// Consistent says that the records up to here give all tables a state that they had at one moment. A batch ends
	// only at such a checkpoint. So the copies of tables and the changes that reconcile them become visible together.
	Consistent bool
	// Time is when the server committed the transaction, if that is known.
	Time time.Time
}

// Saved is what a store holds for a receiver.
type Saved struct {
	// State is what the receiver has last passed to Inbox.Save, or nil.
	State []byte
	// Position is that of the last checkpoint.
	Position uint64
	// Load requests a new copy of the tables of these sources: they are new, or have new columns, or the user has
	// asked.
	Load []string
	// Serving says that no batch waits for a copy. The receiver then suspends a table instead of copying it.
	Serving bool
	// Requested says that the user has asked for some of those.
	Requested bool
	// Restored says that the store comes from a savepoint. Its original may still use what State names.
	Restored bool
}

// Status is the progress of a receiver.
type Status struct {
	// Subscription names what the receiver has on the server, such as a replication slot. It is empty until there is
	// one.
	Subscription string
	// Copy is nil unless tables are being copied.
	Copy *Copy
	// Blocked says what the receiver waits for on the server, if that takes long.
	Blocked string
	// Complete is a time up to which the inbox has all commits of the server. It is zero if none is known.
	Complete time.Time
	// Withheld says why that time does not advance although the server answers, or is empty.
	Withheld string
	// Warnings says why readers can get other rows than from the server. Each has its remedy.
	Warnings []phrase.Phrase
	// Measured is when the following were measured. It is zero if they have not been.
	Measured time.Time
	// LagBytes is the size of the server's log that has not been received.
	LagBytes int64
	// Lag is the age of the oldest part of that log, as far as it is known.
	Lag time.Duration
	// RetainedBytes is the size of the log that the server keeps for the receiver.
	RetainedBytes int64
}

// Copy is the progress of copying tables.
type Copy struct {
	Table    string // the source that is being copied
	Rows     int64  // of that table so far
	Expected int64  // the server's estimate of its rows; 0 if there is none
	Done     int    // the number of tables that are finished
	Tables   int    // the number of all
}

func (c *Copy) String() string {
	rows := fmt.Sprintf("%d rows", c.Rows)
	if c.Expected > c.Rows {
		rows = fmt.Sprintf("%d of about %d rows", c.Rows, c.Expected)
	}
	return fmt.Sprintf("copying %s (table %d of %d), %s", c.Table, c.Done+1, c.Tables, rows)
}
