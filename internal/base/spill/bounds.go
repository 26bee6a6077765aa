package spill

// blockBounds holds a lower and an upper bound for the keys of each block of an indexed run. A large load keeps a million
// blocks until it commits, so their bounds are short, and have no pointers for the garbage collector to follow.
//
// Two successive blocks of a part usually share one bound: a short prefix of the later block's first key.
type blockBounds struct {
	keys []byte
	ends []int // for each block, where its lower and its upper bound end in keys; a shared lower bound is empty
}

func (b *blockBounds) at(i int) []byte {
	start := 0
	if i > 0 {
		start = b.ends[i-1]
	}
	return b.keys[start:b.ends[i]:b.ends[i]]
}

func (b *blockBounds) add(key []byte) {
	b.keys = append(b.keys, key...)
	b.ends = append(b.ends, len(b.keys))
}

// lowerBound returns a key that is not greater than any key of a block.
func (r *Run) lowerBound(block int) []byte {
	own := r.bounds.at(2 * block)
	if len(own) == 0 && block > 0 && r.blocks[block-1].part == r.blocks[block].part {
		return r.upperBound(block - 1)
	}
	return own
}

// upperBound returns a key that is not less than any key of a block.
func (r *Run) upperBound(block int) []byte { return r.bounds.at(2*block + 1) }

// separator returns the shortest prefix of b that is greater than a. It requires a < b.
func separator(a, b []byte) []byte {
	n := 0
	for n < len(a) && a[n] == b[n] {
		n++
	}
	return b[:n+1]
}
