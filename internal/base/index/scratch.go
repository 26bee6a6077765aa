package index

// Reset forgets all writes to an index that has no committed rows, and whose writes are never taken. Such an index holds
// the temporary rows of an operator. From then on, it spills to the same space as the index like, and has its meter.
func (x *Index) Reset(like *Index) {
	x.account.Release()
	x.account = like.account.Space().Account()
	x.size = 0
	x.err = nil
	x.Meter = like.Meter
	x.pages.forget()
	for _, r := range x.parts {
		r.pending = pending{}
		r.unsorted = nil
	}
}
