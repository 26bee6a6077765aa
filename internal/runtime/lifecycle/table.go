package lifecycle

import (
	"cmp"
	"slices"

	"github.com/tridentd/tridentd/internal/client/receiver"
)

// Table follows a database's table through its log. A suspension begins and ends with a record, so it belongs to a range
// of txids, on which restarts, standbys and replays agree. The caller sets the fields at a start, and then only reads them.
type Table struct {
	Name      string
	Essential bool // its rows reach a destination that cannot be corrected, so its suspension blocks all batches
	Unread    bool // no view or sink reads it
	// Since is the offset at which the table got its current columns, or at which a new copy was last requested.
	// Batches no longer read the records before it, and the records from it on begin with a load.
	Since int64
	// Committed and Whole are the offsets after the last committed batch, and after the last whole transaction.
	Committed, Whole int64
	Stored           *receiver.Suspension // the suspension at Committed, or nil

	marks []Mark // the marks from Committed on
}

// Mark is a record that suspends a table, or that ends its suspension.
type Mark struct {
	Offset     int64
	Suspension *receiver.Suspension // nil if the mark ends the suspension
	Loads      bool                 // the record begins a whole copy
}

// Log records a mark in the current transaction.
func (t *Table) Log(m Mark) { t.marks = append(t.marks, m) }

// EndTransaction records that the log ends at an offset, with a complete transaction. It discards any later marks.
func (t *Table) EndTransaction(end int64) {
	t.Whole = end
	t.marks = slices.DeleteFunc(t.marks, func(m Mark) bool { return m.Offset >= end })
}

// Commit records that a batch has committed up to an offset. The caller must then call Tables.Committed.
func (t *Table) Commit(end int64) {
	t.Committed = end
	t.Stored = t.At(end)
	t.marks = slices.DeleteFunc(t.marks, func(m Mark) bool { return m.Offset < end })
}

// At returns the suspension that the records before an offset leave, or nil. The offset must not precede Committed.
func (t *Table) At(offset int64) *receiver.Suspension {
	for _, m := range slices.Backward(t.marks) {
		if m.Offset < offset {
			return m.Suspension
		}
	}
	return t.Stored
}

// Logged returns the suspension after the last whole transaction, or nil.
func (t *Table) Logged() *receiver.Suspension { return t.At(t.Whole) }

// Load is the progress of a table's first copy.
type Load uint8

// The steps of a load.
const (
	Copying Load = iota // the log lacks the copy
	Copied              // no batch has committed it
	Loaded
)

// TableState is what users see of a table.
type TableState struct {
	Name       string
	Load       Load
	Suspension *receiver.Suspension // nil unless it is suspended, or about to be
}

// State returns the state of the table.
func (t *Table) State() TableState {
	s := TableState{Name: t.Name, Suspension: cmp.Or(t.Logged(), t.Stored)}
	if t.Committed > t.Since {
		s.Load = Loaded
	} else if t.Whole > t.Since {
		s.Load = Copied
	}
	return s
}

// MustLog reports whether a suspension that the receiver has found needs a mark, which ends any resync of the table.
func (t *Table) MustLog(s receiver.Suspension) bool {
	old := t.Logged()
	if old == nil || t.State().Load == Copying {
		return true
	}
	needsWholeCopy := func(s receiver.Suspension) bool { return s.Awaits == receiver.Resync && s.Range == "" }
	return *old != s && !(needsWholeCopy(*old) && needsWholeCopy(s))
}

// NeedsResync reports whether a copy would end the table's suspension.
func (t *Table) NeedsResync() bool { return t.Logged() != nil && t.Logged().Awaits == receiver.Resync }

// HasMarks reports whether any mark has yet to commit.
func (t *Table) HasMarks() bool { return len(t.marks) > 0 }

// IsSettled reports whether no uncommitted record changes the table's rows.
func (t *Table) IsSettled() bool {
	resumes := slices.ContainsFunc(t.marks, func(m Mark) bool { return m.Suspension == nil })
	return !resumes && t.Whole-t.Committed == int64(len(t.marks))
}

// ContinuesFrom reports whether the records from an offset on resume or suspend the table without loading it first.
func (t *Table) ContinuesFrom(offset int64) bool {
	first := slices.IndexFunc(t.marks, func(m Mark) bool { return m.Offset >= offset })
	return first >= 0 && !t.marks[first].Loads
}
