package spill

// The index of a run, which is the list of its blocks and their bounds, stays in memory. With short keys, it takes about
// 1/300 of the size of a large run. So the memory limit also bounds how much a batch can spill. However small a run is,
// it has a block for each of its parts.

var indexContent = Content{Op: "spill", What: "the index of the batch's temporary files"}

// indexBytes returns the size of the run's index.
func (r *Run) indexBytes() int {
	const perBlock, perBound = 16, 8
	return perBlock*len(r.blocks) + perBound*len(r.bounds.ends) + len(r.bounds.keys)
}

// countIndex adds the growth of the run's index to its space, and refuses the batch if all of them exceed Limits.Index.
func (r *Run) countIndex() {
	size := r.indexBytes()
	all := r.space.indexBytes.Add(int64(size - r.counted))
	r.counted = size
	if limit := r.space.pool.limits.Index; limit > 0 && all > limit {
		r.space.Cancel(indexContent.Refusal(limit))
	}
}
