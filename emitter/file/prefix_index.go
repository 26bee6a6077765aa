package file

import (
	"context"
	"slices"
)

// prefixIndex finds the generations that match the beginning of a file.
type prefixIndex struct {
	generations []*generation
	byDecoding  map[decoding]*prefixes
}

// prefixes are the fingerprints of the generations that share a decoding.
type prefixes struct {
	lengths []int64               // distinct and ascending
	owners  map[fingerprint][]int // indices in prefixIndex.generations
}

// newPrefixIndex indexes one fingerprint of each generation, which the function of selects.
func newPrefixIndex(gs []*generation, of func(*generation) fingerprint) prefixIndex {
	x := prefixIndex{generations: gs, byDecoding: map[decoding]*prefixes{}}
	for i, g := range gs {
		p := x.byDecoding[g.decoding]
		if p == nil {
			p = &prefixes{owners: map[fingerprint][]int{}}
			x.byDecoding[g.decoding] = p
		}
		if fp := of(g); fp.bytes > 0 {
			p.lengths = append(p.lengths, fp.bytes)
			p.owners[fp] = append(p.owners[fp], i)
		}
	}
	for _, p := range x.byDecoding { // order: they are independent
		slices.Sort(p.lengths)
		p.lengths = slices.Compact(p.lengths)
	}
	return x
}

// startsWith returns the generations that match the beginning of the file at path, in their given order. size is the
// number of bytes read: the length of the longest fingerprint, or of the file's content if that is shorter.
func (r *reading) startsWith(ctx context.Context, path string, x prefixIndex) (same []*generation, size int64) {
	var found []int
	for d, p := range x.byDecoding { // order: the result is sorted, and a maximum is taken
		owners, n := r.matchPrefixes(ctx, path, d, p)
		found = append(found, owners...)
		size = max(size, n)
	}
	slices.Sort(found)
	for _, i := range found {
		same = append(same, x.generations[i])
	}
	return same, size
}

// matchPrefixes reads a file once, and returns the owners of the fingerprints that match its beginning, and the number of
// bytes read. After a read error, it returns what it has found so far.
func (r *reading) matchPrefixes(ctx context.Context, path string, d decoding, known *prefixes) (owners []int, size int64) {
	if len(known.lengths) == 0 {
		return nil, 0
	}
	s, err := r.openAny(path, d.revision)
	if err != nil {
		return nil, 0
	}
	defer s.close() //nolint:errcheck // nothing was written
	s.decode(d.encoding)
	p := newProgress()
	buf := make([]byte, min(known.lengths[len(known.lengths)-1], 64<<10))
	for _, length := range known.lengths {
		if err := p.readTo(ctx, s, length, false, buf); err != nil || p.pos < length {
			break
		}
		owners = append(owners, known.owners[p.fingerprint()]...)
	}
	return owners, p.pos
}
