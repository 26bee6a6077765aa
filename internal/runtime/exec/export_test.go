package exec

// InFlight returns the number of batches in flight.
func (x *Executor) InFlight() int {
	_, n := x.line.state()
	return n
}

// Watermark is what the last committed batch left for a source, in nanoseconds.
func (x *Executor) Watermark(source string) int64 {
	head, _ := x.line.state()
	return head.Times.Marks[x.program.SourceAt[source]]
}

// RestAfter is the number of plannings after which a source without data is no longer visited.
const RestAfter = restAfter
