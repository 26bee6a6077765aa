package plan

// Upstream says which earlier exchanges an exchange must wait for. A cluster runs the others at the same time, and so
// does one process in a large batch. No result depends on it.
type Upstream struct {
	// Exchanges holds the indices of the exchanges whose tasks send it deltas, or whose states it reads. It omits those
	// that these wait for in turn.
	Exchanges []int
	// SameKey lists those among them whose tasks send deltas only to their own shard, and whose states it does not
	// read. A slot need not wait for the other slots to finish these.
	SameKey []int
}

// Chain sets the Upstream of an operator's exchanges, which are those from first to last. The first one waits for the
// operator's inputs, and each other one for the one before it.
func Chain(exchanges []*Exchange, first, last int, inputs *Upstream) {
	exchanges[first].Upstream = inputs
	for i := first + 1; i <= last; i++ {
		exchanges[i].Upstream = &Upstream{Exchanges: []int{i - 1}}
	}
}
