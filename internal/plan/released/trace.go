package released

// Trace and its parts are the types of a field of a task's context, which is always nil.
type (
	Trace     struct{ Steps []TraceStep }
	TraceStep struct {
		Name   string
		From   []int
		Values []TraceValue
	}
	TraceValue struct {
		Offset int64
		Digest uint64
		Text   string
	}
	TraceDifference struct {
		Step          string
		Offset        int64
		First, Second string
	}
)

// Differ reports no difference, because nothing records a trace. It keeps programs of earlier releases compiling.
func (*Trace) Differ(*Trace) (d TraceDifference, ok bool) { return d, false }
