package plan

import "slices"

// Warning is a sign that the pipeline misreads its input although no row is rejected. No result depends on it.
type Warning struct {
	// Subject says what the warning is about, such as "source orders, field at". A run logs one warning for each subject.
	Subject string
	Text    string
	Remedy  string // what to do, as an imperative phrase
}

// Warn reports w when the batch commits. It ignores a subject that the task has already reported in this batch.
func (tc *TaskContext) Warn(w Warning) {
	if !slices.ContainsFunc(tc.Warnings, func(o Warning) bool { return o.Subject == w.Subject }) {
		tc.Warnings = append(tc.Warnings, w)
	}
}

// AbsentField is a field that the pipeline reads and that none of a task's records has.
type AbsentField struct {
	Name    string
	Similar string // a field of the records with a similar name; empty if there is none
}
