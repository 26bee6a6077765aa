package lifecycle

import "slices"

// Tables decides when the tables of one database block all batches.
type Tables struct {
	All       []*Table
	Postponed error // see Failed; the caller only reads it
}

// Failed is the event of a batch that has failed on its rows. ends has the offsets up to which it read. If a table is
// suspended, the database may never have had those rows together. The failure is then postponed until no table is.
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

// Committed is the event that follows the calls of Table.Commit for a batch.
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
