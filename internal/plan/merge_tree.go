package plan

// MergeTree merges many deltas in order. Merging each into the result so far would copy a list once for each of its
// values. A tree merges neighbours of similar sizes instead, and copies a value a logarithmic number of times.
type MergeTree struct {
	merge MergeFunc
	parts [][]byte // the first n are in use, and each is more than twice as long as the next
	n     int
	spare []byte
}

// Reset empties the tree, and keeps its buffers.
func (t *MergeTree) Reset(merge MergeFunc) {
	t.merge = merge
	t.n = 0
}

// Add adds a copy of the next delta.
func (t *MergeTree) Add(delta []byte) error {
	if t.n == len(t.parts) {
		t.parts = append(t.parts, nil)
	}
	t.parts[t.n] = append(t.parts[t.n][:0], delta...)
	t.n++
	for t.n > 1 && len(t.parts[t.n-2]) <= 2*len(t.parts[t.n-1]) {
		if err := t.mergeLast(); err != nil {
			return err
		}
	}
	return nil
}

func (t *MergeTree) mergeLast() (err error) {
	t.n--
	t.spare, err = t.merge(t.spare[:0], t.parts[t.n-1], t.parts[t.n])
	t.parts[t.n-1] = append(t.parts[t.n-1][:0], t.spare...) // a swap would make every buffer as large as the first
	return err
}

// Bytes returns the size of what has been merged so far.
func (t *MergeTree) Bytes() (n int) {
	for _, part := range t.parts[:t.n] {
		n += len(part)
	}
	return n
}

// Result returns the merge of all deltas, of which there must be at least one. It is valid until Reset.
func (t *MergeTree) Result() ([]byte, error) {
	for t.n > 1 {
		if err := t.mergeLast(); err != nil {
			return nil, err
		}
	}
	return t.parts[0], nil
}
