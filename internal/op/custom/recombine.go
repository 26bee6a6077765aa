package custom

import (
	"slices"

	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/internal/plan"
)

// NewRecombiner implements plan.CustomAggregate.
func (a *Aggregate) NewRecombiner(uncombined []string) plan.Recombiner {
	if slices.Contains(uncombined, a.Step) {
		return nil
	}
	return &recombiner{Aggregate: a}
}

// recombiner makes one Delta of several. If a user's function fails in it, the batch runs again uncombined.
type recombiner struct {
	*Aggregate
	key     []byte
	values  int
	origins []byte
	cells   [][]byte // the result so far, and those that have not been merged into it
	bytes   int      // of cells
}

// minMergeBytes is how many bytes of cells are collected before they are merged.
const minMergeBytes = 16 << 10

func (r *recombiner) Begin(key []byte) {
	*r = recombiner{Aggregate: r.Aggregate, key: key, origins: r.origins[:0], cells: r.cells[:0]}
}

func (r *recombiner) Add(delta []byte) (bool, error) {
	d, _, err := ReadDelta(delta)
	if err != nil {
		return false, err
	}
	if r.values == 0 || !r.Combines {
		r.origins = append(r.origins, d.origins...)
	}
	r.values += d.values
	r.cells = append(r.cells, slices.Clone(d.Cells))
	r.bytes += len(d.Cells)
	if r.bytes > 2*len(r.cells[0])+minMergeBytes { // a growing result is encoded a logarithmic number of times
		err = r.merge()
	}
	return true, err
}

func (r *recombiner) merge() error {
	merged, err := r.MergeAll(nil, r.cells)
	clear(r.cells)
	r.cells = append(r.cells[:0], merged)
	r.bytes = len(merged)
	return r.Stop(r.key, err)
}

func (r *recombiner) Bytes() int { return r.bytes + len(r.origins) }

func (r *recombiner) Append(dst []byte) (_ []byte, err error) {
	if len(r.cells) > 1 {
		err = r.merge()
	}
	dst = enc.AppendUvarint(dst, uint64(r.values))
	return enc.AppendBytes(enc.AppendBytes(dst, r.origins), r.cells[0]), err
}
