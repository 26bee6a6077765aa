package lifecycle

import "slices"

// Tables decides when the tables of one database block all batches.
type Tables struct {
	All       []*Table
	Postponed error // see Failed; the caller only reads it
}

// Failed records that a batch has failed on its rows, and reports whether the failure is postponed. ends has the
// offsets up to which the batch read. While a table is suspended, a batch can combine rows that never existed together
// in the database, so its failure is postponed until no table is suspended.
func (m *Tables) Failed(ends map[*Table]int64, failure error) (postponed bool) {
	for _, t := range m.All {
		suspended := t.Stored != nil || slices.ContainsFunc(t.marks, func(m Mark) bool { return m.Suspension != nil })
		if end, read := ends[t]; read {
			suspended = t.At(end) != nil || t.Logged() != nil
		}
		if suspended && !t.Unread {
			m.Postponed = failure
			return true
		}
	}
	return false
}

// Committed must be called after the calls of Table.Commit for a batch. It clears a postponed failure once no table
// blocks batches.
func (m *Tables) Committed() {
	if m.Postponed != nil && !m.Blocked() {
		m.Postponed = nil
	}
}

// BlocksAt reports whether a suspension keeps batches from running with a table at an offset.
func (m *Tables) BlocksAt(t *Table, offset int64) bool {
	mayExplainFailure := m.Postponed != nil && !t.Unread
	return (t.Essential || mayExplainFailure) && t.At(offset) != nil
}

// Blocks reports whether no batch can run until the suspension of a table has ended.
func (m *Tables) Blocks(t *Table) bool {
	return m.BlocksAt(t, t.Whole) && (t.Stored != nil || m.Postponed != nil) && t.State().Load == Loaded
}

// Blocked reports whether any table blocks.
func (m *Tables) Blocked() bool { return slices.ContainsFunc(m.All, m.Blocks) }

// Reached reports whether the load of every table has come as far as a step.
func (m *Tables) Reached(step Load) bool {
	return !slices.ContainsFunc(m.All, func(t *Table) bool { return t.State().Load < step })
}
