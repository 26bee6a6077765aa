package plan

// RowCounts counts the rows of one task, so that users can see what each operator takes and emits. No result depends on
// it. Deltas cannot serve for this, because a task combines many rows into one.
type RowCounts struct {
	// Emitted is the number of rows that the task's steps began with: a source's decoded records, or an operator's
	// results.
	Emitted int64
	// Sent has one entry for each exchange or persist to which the task has sent rows.
	Sent []SentRows
}

// SentRows counts what a task has sent to one exchange or persist, before it was combined.
type SentRows struct {
	To          int // an index in Plan.Exchanges, followed by Plan.Persists; or see MissesOf
	Rows        int64
	Retractions int64
}

// Add counts rows or retractions that the task has sent. A task calls it for a block or a batch, not for each row.
func (c *RowCounts) Add(more SentRows) {
	if more.Rows == 0 && more.Retractions == 0 {
		return
	}
	for i := range c.Sent {
		if s := &c.Sent[i]; s.To == more.To {
			s.Rows, s.Retractions = s.Rows+more.Rows, s.Retractions+more.Retractions
			return
		}
	}
	if c.Sent == nil {
		c.Sent = make([]SentRows, 0, usualTargets)
	}
	c.Sent = append(c.Sent, more)
}

// AddRetracted counts the rows that a task of Exchange.Retract has sent as retractions.
func (c *RowCounts) AddRetracted(of RowCounts) {
	for _, s := range of.Sent {
		c.Add(SentRows{To: s.To, Retractions: s.Rows})
	}
}
