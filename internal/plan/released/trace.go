package released

// Trace is the type of a field of a task's context, which is always nil.
type Trace struct{ Steps []TraceStep }

// TraceStep is a part of a Trace.
type TraceStep struct {
	Name   string
	From   []int
	Values []TraceValue
}

// TraceValue is a part of a TraceStep.
type TraceValue struct {
	Offset int64
	Digest uint64
	Text   string
}

// TraceDifference is the result of Trace.Differ.
type TraceDifference struct {
	Step          string
	Offset        int64
	First, Second string
}

// Differ reports no difference, because nothing records a trace. It keeps programs of earlier releases compiling.
func (*Trace) Differ(*Trace) (d TraceDifference, ok bool) { return d, false }
