package compute

import "github.com/tridentd/tridentd/internal/plan"

// TakeRejected moves the rejected rows from the context of a finished task to its output.
func (t *Task) TakeRejected(tc *plan.TaskContext) {
	t.Rejected, t.spilledRejected = tc.FinishRejected()
}

// CountRejected returns the number of the task's rejected rows.
func (t *Task) CountRejected() int64 {
	if t.spilledRejected == nil {
		return int64(len(t.Rejected))
	}
	n, _ := t.spilledRejected.Size()
	return n
}

// AllRejected yields the task's rejected rows with their numbers. If it ends early, the batch's space has failed.
func (t *Task) AllRejected(yield func(int, *plan.Rejected) bool) {
	if t.spilledRejected != nil {
		plan.SpilledRejected(t.spilledRejected, yield)
		return
	}
	for i := range t.Rejected {
		if !yield(i, &t.Rejected[i]) {
			return
		}
	}
}
