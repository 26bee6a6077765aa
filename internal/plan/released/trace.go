package released

// Trace and its parts are the types of a field of a task's context, which is always nil.
type (
	Trace struct {
		traceMethods
		Steps []TraceStep
	}
	traceMethods interface {
		Differ(*Trace) (TraceDifference, bool)
	}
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
