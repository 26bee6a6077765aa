package batch

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
)

// Kind says what a failure means for the pipeline.
type Kind uint8

const (
	// Transient failures (an unreachable server, a timeout, a lost leader) are retried with backoff.
	Transient Kind = iota
	// Permanent failures stop the pipeline immediately, without retries.
	Permanent
)

func (k Kind) String() string {
	if k == Permanent {
		return "permanent"
	}
	return "transient"
}

// Code names a cause in metrics, logs and tests. Codes are stable.
type Code string

const (
	CodeUnavailable   Code = "unavailable"     // a server can't be reached or has no leader
	CodeTimeout       Code = "timeout"         // a request timed out
	CodeUnauthorized  Code = "unauthorized"    // authentication or permission refused
	CodeBadRecord     Code = "bad_record"      // a record can't be decoded, or a function failed on it
	CodeUnreplayable  Code = "unreplayable"    // a recorded range can't be reread unchanged
	CodeOutOfRange    Code = "out_of_range"    // the saved position is out of the source's range
	CodeTopicChanged  Code = "topic_changed"   // a topic was deleted and recreated
	CodeTopicMissing  Code = "topic_missing"   // a topic doesn't exist
	CodeLogTruncated  Code = "log_truncated"   // the log was truncated below the saved position
	CodeFileChanged   Code = "file_changed"    // a file's content below the saved position differs
	CodeFileMissing   Code = "file_missing"    // a file that is named or being read doesn't exist
	CodeFileDamaged   Code = "file_damaged"    // a compressed file is truncated or corrupt
	CodeOverflow      Code = "overflow"        // a number left the range of its type
	CodeUserError     Code = "user_error"      // a user's function returned an error or panicked outside a record
	CodeStoreDamaged  Code = "store_damaged"   // a database file is corrupt or missing
	CodeStoreFull     Code = "store_full"      // no space left on the device
	CodeStoreInUse    Code = "store_in_use"    // another process is using the directory
	CodeStoreForeign  Code = "store_foreign"   // the directory belongs to another pipeline or plan
	CodePlanChanged   Code = "plan_changed"    // the pipeline has changed in a way that is incompatible with its stored states
	CodeStoreMissing  Code = "store_missing"   // the directory is empty, but a mirror shows that the pipeline has run
	CodeConfiguration Code = "configuration"   // a setting is wrong
	CodeBatchTooLarge Code = "batch_too_large" // a batch exceeds a limit of a store
	CodeInternal      Code = "internal"        // a broken invariant of the engine itself

	CodeIncompleteTransaction Code = "incomplete_transaction" // a source database's transaction can never be complete
	CodeColumnMissing         Code = "column_missing"         // change events lack a column that earlier ones had
	CodeSharedKey             Code = "shared_key"             // change events of several servers or tables have the same key
	CodeStale                 Code = "stale"                  // the rows may be older than the reader accepts
	CodeViewFailed            Code = "view_failed"            // a view can't be read, because its query fails on a row
	CodeChangesMissed         Code = "changes_missed"         // changes of a source database were or may have been missed
	CodeLoading               Code = "loading"                // a table that a read needs is still being copied
	CodeSuspended             Code = "suspended"              // a table no longer matches its declaration, or a view has run away

	CodeSinkAhead   Code = "sink_ahead"   // a sink's destination holds a batch that the store has neither committed nor recorded
	CodeSinkBehind  Code = "sink_behind"  // a sink's destination lacks output that the store recorded as written
	CodeSinkDiffers Code = "sink_differs" // a sink's destination holds different output for the same batch
	CodeDeadLetters Code = "dead_letters" // bad records exceeded the dead-letter limit
	CodeDeposed     Code = "deposed"      // a later run of the pipeline has claimed the sink's destination

	CodeNotDeterministic Code = "not_deterministic" // a batch that was computed twice produced different results
)

// Codes for failures to publish committed offsets to a consumer group. None of them affects results.
const (
	CodeGroupMembers     Code = "group_members"     // the group has active members, so only they can commit offsets
	CodeGroupCoordinator Code = "group_coordinator" // the group coordinator has moved, is loading or is unavailable
	CodeGroupLost        Code = "group_lost"        // offsets that were written are gone: the group expired or was deleted
	CodeGroupForeign     Code = "group_foreign"     // another client commits offsets to the group
	CodeGroupAhead       Code = "group_ahead"       // the group is ahead of the store
)

// Codes for failures to write the leader's status record to ZooKeeper or to hold its lock. Each code has one cause;
// docs/reference/zookeeper.md lists them.
const (
	CodeZKNoQuorum   Code = "zk_no_quorum"       // servers respond, but the ensemble has no quorum
	CodeZKRefused    Code = "zk_refused"         // nothing listens at the addresses
	CodeZKCut        Code = "zk_cut"             // connections are lost, or can't be made: the network is cut
	CodeZKNoAnswer   Code = "zk_no_answer"       // a server takes connections, and doesn't answer
	CodeZKOverloaded Code = "zk_overloaded"      // answers are slow, or the server throttles
	CodeZKNotZK      Code = "zk_not_zookeeper"   // something else answers at the address
	CodeZKUnresolved Code = "zk_unresolved"      // a host name isn't known
	CodeZKNoChroot   Code = "zk_no_chroot"       // the chroot doesn't exist and can't be made
	CodeZKNoAuth     Code = "zk_no_auth"         // the credentials were refused
	CodeZKNoRights   Code = "zk_no_permission"   // a znode's ACL denies access
	CodeZKExpired    Code = "zk_session_expired" // the session has expired, and its ephemeral state is gone
	CodeZKTooLarge   Code = "zk_too_large"       // more than the server takes in one request (jute.maxbuffer)
	CodeZKVersion    Code = "zk_version"         // the server's version is too old or has a known bug
	CodeZKEnsemble   Code = "zk_ensemble"        // a warning: there is one server, or an even number

	CodeZKQuota          Code = "zk_quota"           // a write would exceed a hard quota
	CodeZKRolledBack     Code = "zk_rolled_back"     // the ensemble has lost transactions that the session has seen
	CodeZKMixedEnsembles Code = "zk_mixed_ensembles" // the listed servers belong to more than one ensemble

	CodeRecordAhead   Code = "record_ahead"   // the record is ahead of the store
	CodeRecordGarbled Code = "record_garbled" // the record can't be read
	CodeRecordForeign Code = "record_foreign" // the record belongs to, or is written by, another process
	CodeLockHeld      Code = "lock_held"      // another process holds the lock
	CodeLockLost      Code = "lock_lost"      // the lock was held, and has been lost
)

// NoOffset is the Offset of an error that concerns no single record.
const NoOffset int64 = -1

// Error is a failure and its location. Fields that don't apply are zero, except that Offset is NoOffset.
type Error struct {
	Kind      Kind
	Code      Code
	Op        string // what was being done: "read", "decode", "commit", or a step's name
	Pipeline  string
	Txid      Txid
	Partition Partition
	Offset    int64
	File      string // the file that holds the partition, if it is one
	Line      int64  // the line of File, from 1
	Err       error  // the cause
	Remedy    string // what to do, as an imperative sentence; may be empty
}

// NewError returns an error that concerns no partition and no record. CodeInternal has a default remedy.
func NewError(kind Kind, code Code, op string, err error, remedy string) *Error {
	if code == CodeInternal && remedy == "" {
		remedy = "this is a bug in tridentd or a connector: report it with the log; committed batches are safe, " +
			"and a restart resumes after them"
	}
	return &Error{Kind: kind, Code: code, Op: op, Offset: NoOffset, Err: err, Remedy: remedy}
}

// At returns a copy that names a partition and an offset (or NoOffset).
func (e *Error) At(p Partition, offset int64) *Error {
	c := *e
	c.Partition, c.Offset = p, offset
	return &c
}

func (e *Error) Error() string {
	var b strings.Builder
	if e.Pipeline != "" {
		fmt.Fprintf(&b, "pipeline %s: ", e.Pipeline)
	}
	if e.Txid != 0 {
		fmt.Fprintf(&b, "txid %d: ", e.Txid)
	}
	if e.File != "" {
		b.WriteString(e.inFile())
	} else if table, ok := errors.AsType[inTable](e.Err); ok && e.Partition.Source == table.DatabaseTable() {
		fmt.Fprintf(&b, "table %s: ", e.Partition.Source)
	} else if e.Partition != (Partition{}) {
		fmt.Fprintf(&b, "%s", e.Partition)
		if e.Offset >= 0 {
			fmt.Fprintf(&b, " offset %d", e.Offset)
		}
		b.WriteString(": ")
	}
	if e.Op != "" {
		fmt.Fprintf(&b, "%s: ", e.Op)
	}
	if e.Err != nil {
		b.WriteString(e.Err.Error())
	} else {
		b.WriteString(string(e.Code))
	}
	if strings.Contains(e.Remedy, "\n") { // it lists choices
		b.WriteString("\n" + e.Remedy)
	} else if e.Remedy != "" {
		fmt.Fprintf(&b, " (%s)", e.Remedy)
	}
	return b.String()
}

// inTable is the cause of a failure in a table that is read from a database. The text of such an error leaves out the
// topic, the partition and the offset, which exist only inside the engine.
type inTable interface {
	error
	// DatabaseTable returns the name of the table's source.
	DatabaseTable() string
}

// inFile formats the location of an error in a file: "in/a.csv line 4 (source orders, offset 2): ".
func (e *Error) inFile() string {
	at := e.File
	if quoted := strconv.Quote(at); len(quoted) > len(at)+2 {
		at = quoted
	}
	if e.Line > 0 {
		at += fmt.Sprintf(" line %d", e.Line)
	}
	switch {
	case e.Partition.Source == "":
		return at + ": "
	case e.Offset < 0:
		return fmt.Sprintf("%s (source %s): ", at, e.Partition.Source)
	}
	return fmt.Sprintf("%s (source %s, offset %d): ", at, e.Partition.Source, e.Offset)
}

func (e *Error) Unwrap() error { return e.Err }

// KindOf returns the Kind of the outermost *Error in err's chain. An unclassified error is transient, because a
// permanent stop needs a known cause.
func KindOf(err error) Kind {
	if e, ok := errors.AsType[*Error](err); ok {
		return e.Kind
	}
	return Transient
}

// CodeOf returns the Code of the outermost *Error in err's chain, CodeTimeout for a deadline, and
// CodeUnavailable for anything else.
func CodeOf(err error) Code {
	if e, ok := errors.AsType[*Error](err); ok {
		return e.Code
	}
	if errors.Is(err, context.DeadlineExceeded) {
		return CodeTimeout
	}
	return CodeUnavailable
}
