package keyedwindow

import (
	"math"

	"github.com/tridentd/tridentd/internal/base/aggcell"
	"github.com/tridentd/tridentd/internal/op/longlist"
	"github.com/tridentd/tridentd/internal/plan"
)

// chunkBytes is the size from which the lists of an open window move into a chunk. It decides what is stored, so a
// change needs a new semantics version.
const chunkBytes = 8 << 10

// content is what an open window has collected. Its lists may begin in chunks: see package longlist.
type content struct {
	chunks []uint64
	cells  []byte
	// parts, if not nil, stand for cells: they are merged at once, so that a list is not copied for each value.
	parts  [][]byte
	joined bool // the batch has merged two long lists
}

// add adds a later delta.
func (v *content) add(delta []byte) {
	if v.parts == nil {
		v.parts = make([][]byte, 0, 4)
		if v.cells != nil {
			v.parts = append(v.parts, v.cells)
		}
	}
	v.parts = append(v.parts, delta)
}

// settle merges the parts into the cells.
func (v *content) settle(a *Aggregate) (err error) {
	if v.parts != nil {
		v.cells, err = aggcell.MergeAll(a.Merge, v.parts)
		v.parts = nil
	}
	return err
}

// chunker keeps the chunks of one key's open windows.
type chunker struct {
	c       *plan.KeyContext
	key     []byte
	lastID  uint64            // the highest number of a chunk
	written map[string][]byte // the chunks that this batch has written, and cannot read back from the store
}

// load decodes the content of a window.
func (k *chunker) load(a *Aggregate, b []byte) (content, error) {
	if !a.Lists || !longlist.IsRef(b) {
		return content{cells: b}, nil
	}
	ref, err := longlist.Parse(b)
	for _, id := range ref.Chunks {
		k.lastID = max(k.lastID, id)
	}
	return content{chunks: ref.Chunks, cells: ref.Cells}, err
}

func (k *chunker) ref(v *content) *longlist.Ref {
	return &longlist.Ref{Owner: k.key, Chunks: v.chunks, Cells: v.cells}
}

// encode returns what load decodes. v must be settled.
func (k *chunker) encode(v *content) []byte {
	if len(v.chunks) == 0 {
		return v.cells
	}
	return k.ref(v).Append(nil)
}

// cut moves the lists of a settled content into a new chunk, if they have at least the given size.
func (k *chunker) cut(v *content, least int) error {
	if len(v.cells) < least {
		return nil
	}
	lists, rest, err := aggcell.CutLists(v.cells)
	if err != nil || len(lists) < least {
		return err
	}
	k.lastID++
	key := longlist.Key(k.key, k.lastID)
	chunk := append([]byte(longlist.NodeMark), lists...)
	k.c.PutNode(key, chunk)
	if k.written == nil {
		k.written = map[string][]byte{}
	}
	k.written[string(key)] = chunk
	v.chunks = append(v.chunks, k.lastID)
	v.cells = rest
	return k.grew(v, len(chunk))
}

func (k *chunker) lists() plan.ListOutput { return k.c.Output.(plan.ListOutput) }

// grew reports bytes that have been added to the chunks of a content.
func (k *chunker) grew(v *content, added int) error {
	return k.lists().Grew(added, func() (size int, _ error) {
		for _, id := range v.chunks {
			chunk, _, err := k.get(longlist.Key(k.key, id))
			if err != nil {
				return 0, err
			}
			size += len(chunk)
		}
		return size, nil
	})
}

func (k *chunker) get(key []byte) ([]byte, bool, error) {
	if chunk, ok := k.written[string(key)]; ok {
		return chunk, true, nil
	}
	return k.c.Node(key)
}

// absorb adds the content of a later window to v.
func (k *chunker) absorb(a *Aggregate, v, later *content) error {
	if err := later.settle(a); err != nil {
		return err
	}
	if len(later.chunks) > 0 { // the values of v must come before them
		if err := v.settle(a); err != nil {
			return err
		}
		v.joined = v.joined || later.joined || len(v.chunks) > 0 || len(v.cells) >= chunkBytes
		if err := k.cut(v, 0); err != nil {
			return err
		}
		v.chunks = append(v.chunks, later.chunks...)
	}
	v.add(later.cells)
	return nil
}

// arrange settles a content before it is written. If the window closes, its chunks are merged back into the cells.
// Otherwise long lists move into a chunk.
func (k *chunker) arrange(a *Aggregate, v *content, closes bool) (err error) {
	if err := v.settle(a); err != nil {
		return err
	}
	if v.joined {
		if err := k.grew(v, math.MaxInt32); err != nil { // by an unknown size
			return err
		}
	}
	switch {
	case closes && len(v.chunks) > 0:
		v.cells, err = k.ref(v).Whole(k.get)
		for _, id := range v.chunks {
			k.c.PutNode(longlist.Key(k.key, id), nil)
		}
		v.chunks = nil
	case !closes && a.Lists:
		err = k.cut(v, chunkBytes)
	}
	return err
}

// put writes an arranged content as a row of the output. It returns the row, which is whole if the plan needs that.
func (k *chunker) put(key []byte, v *content) (row []byte, err error) {
	row = k.encode(v)
	if len(v.chunks) == 0 || !k.lists().NeedsWholeRows() {
		k.c.Output.Put(key, row)
		return row, nil
	}
	whole, err := k.ref(v).Whole(k.get)
	if err == nil {
		k.lists().PutAs(key, whole, row)
	}
	return whole, err
}
