package plan

// Trace records what each step of a task has emitted. The determinism check compares the traces of two runs over the
// same records, to find the step whose results are not a function of the batch.
type Trace struct{ Steps []TraceStep }

// TraceStep is the output of one step. It comes after the steps that it takes its input from.
type TraceStep struct {
	Name string
	// From holds the indices of those steps in Trace.Steps.
	From   []int
	Values []TraceValue
}

// TraceValue is a value that a step has emitted.
type TraceValue struct {
	// Offset is that of its source record.
	Offset int64
	Digest uint64
	// Text is a shortened form of the value.
	Text string
}

// TraceLimit is the largest number of values that a step records.
const TraceLimit = 50_000

// TraceDifference is the first step that has emitted different values for the same input in two runs.
type TraceDifference struct {
	Step   string
	Offset int64
	// First and Second are the values. One is empty if that run emitted nothing.
	First, Second string
}

// Differ compares two runs of one task. ok is false if no step differs.
func (t *Trace) Differ(u *Trace) (d TraceDifference, ok bool) {
	n := min(len(t.Steps), len(u.Steps))
	at := make([]int, n) // by step: the first value that differs, -1 if none does
	for i := range n {
		at[i] = differAt(t.Steps[i].Values, u.Steps[i].Values)
	}
	for i := range n {
		if at[i] < 0 || anyDiffers(at, t.Steps[i].From) {
			continue
		}
		d = TraceDifference{Step: t.Steps[i].Name}
		a, b := valueAt(t.Steps[i].Values, at[i]), valueAt(u.Steps[i].Values, at[i])
		switch {
		case b == nil || a != nil && a.Offset < b.Offset:
			d.Offset, d.First = a.Offset, a.Text
		case a == nil || b.Offset < a.Offset:
			d.Offset, d.Second = b.Offset, b.Text
		default:
			d.Offset = a.Offset
			d.First = a.Text
			d.Second = b.Text
		}
		return d, true
	}
	return d, false
}

func anyDiffers(at, steps []int) bool {
	for _, i := range steps {
		if i < len(at) && at[i] >= 0 {
			return true
		}
	}
	return false
}

func differAt(a, b []TraceValue) int {
	for i := range min(len(a), len(b)) {
		if a[i].Offset != b[i].Offset || a[i].Digest != b[i].Digest {
			return i
		}
	}
	if len(a) != len(b) {
		return min(len(a), len(b))
	}
	return -1
}

func valueAt(vs []TraceValue, i int) *TraceValue {
	if i >= len(vs) {
		return nil
	}
	return &vs[i]
}
