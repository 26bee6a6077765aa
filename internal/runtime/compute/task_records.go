package compute

import (
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/sink"
)

// EachRecords passes the task's records for sink i to yield, some at a time, until that returns false.
func (t *Task) EachRecords(i int, yield func([]sink.Record) bool) error {
	if t.spilled != nil && t.spilled[i] != nil {
		return plan.SpilledRecords(t.spilled[i], yield)
	}
	if records := t.RecordsOf(i); len(records) > 0 {
		yield(records)
	}
	return nil
}

// DropRecords removes the task's records for sink i.
func (t *Task) DropRecords(i int) {
	t.Sinks[i] = nil
	if t.spilled != nil {
		t.spilled[i] = nil
	}
}
