package index

import (
	"bytes"
	"slices"

	"github.com/tridentd/tridentd/internal/base/spill"
	"github.com/tridentd/tridentd/state"
)

// When memory is short, the pending writes of each part become a layer on disk, which later reads merge with the writes
// that follow. Layers of similar size are merged, so a part has a logarithmic number of them.

// layer is a sorted run of pending writes.
type layer struct {
	run *spill.Run
	*spill.Seeker
}

// Bind makes the index spill its writes to a space when memory is short.
func (x *Index) Bind(space *spill.Space) { x.account = space.Account() }

// Space returns that space, or nil.
func (x *Index) Space() *spill.Space { return x.account.Space() }

// Ceiling returns the spill.Limits.Ceiling of that space.
func (x *Index) Ceiling() int64 { return x.account.Space().Ceiling() }

// wrote is called after each write.
func (x *Index) wrote() {
	x.size += 2 * spill.WriteBytes
	if x.account.Over(x.size) {
		x.freeze()
		x.pages.forget() // a scan may be in progress
	}
}

// freeze moves the pending writes of all parts to disk.
func (x *Index) freeze() {
	space := x.account.Space()
	for _, r := range x.parts {
		r.sorted().freeze(space, x.shard)
	}
	x.size = 0
	x.account.Release()
	if err := space.Err(); err != nil {
		x.Fail(err)
	}
}

// Spilled returns the writes since the last call as indexed runs that share no key, and forgets them. It returns nil, and
// leaves them to Writes, if they may stay in memory.
func (x *Index) Spilled() (runs []*spill.Run) {
	space, frozen := x.account.Space(), false
	for _, r := range x.parts {
		frozen = frozen || len(r.pending.layers) > 0
	}
	if frozen || !x.account.Keep(x.size) {
		x.freeze()
		x.pages.reuse(space.Piece())
	}
	for _, r := range x.parts {
		if p := &r.pending; len(p.layers) > 0 {
			runs = append(runs, p.takeLayers(space, x.shard))
		}
	}
	x.account, x.size = space.Account(), 0
	return runs
}

// takeLayers returns the writes on disk that change something as one run, and forgets the layers.
func (p *pending) takeLayers(space *spill.Space, shard int) *spill.Run {
	run := p.layers[0].run
	if len(p.layers) > 1 || p.hasNoOps {
		run = mergeLayers(space, p.layers, shard, true).Flush()
	}
	p.layers, p.top = nil, nil
	p.hasNoOps = false
	return run
}

// loadNewest gives a part the layers that Index.Newest has for the selected shard.
func (r *Rows) loadNewest() {
	shard := r.index.shard
	previous := r.pending.layers
	r.pending.layers = previous[:0]
	for i, run := range r.index.Newest.Runs(shard) {
		seeker := new(spill.Seeker)
		if i < len(previous) {
			seeker = previous[i].Seeker
		}
		seeker.Reset(run, shard)
		r.pending.layers = append(r.pending.layers, layer{run, seeker})
	}
}

func (p *pending) freeze(space *spill.Space, shard int) {
	if len(p.chunks) == 0 {
		return
	}
	if last := len(p.layers) - 1; last >= 0 && bytes.Compare(p.layers[last].run.Last(), p.chunks[0][0].Key) < 0 {
		p.layers = p.layers[:last] // the writes continue that layer
	} else {
		p.top = space.NewIndexedWriter()
	}
	for _, c := range p.chunks {
		for _, w := range c {
			p.top.Add(shard, spill.WriteEntry(w))
			p.hasNoOps = p.hasNoOps || isNoOp(&w)
		}
	}
	p.spare = nil
	if c := p.chunks[0]; len(p.chunks) == 1 && cap(c)*spill.WriteBytes <= space.Piece() {
		clear(c)
		p.spare = c
	}
	p.chunks = nil
	run := p.top.Flush()
	for len(p.layers) > 0 && space.Err() == nil {
		below := p.layers[len(p.layers)-1]
		if 2*size(run) < size(below.run) {
			break
		}
		p.top = mergeLayers(space, []layer{below, {run: run}}, shard, false)
		p.layers, run = p.layers[:len(p.layers)-1], p.top.Flush()
	}
	if size(run) > 0 { // it is empty only if the space has failed
		p.layers = append(p.layers, layer{run, run.Seeker(shard)})
	}
}

func size(r *spill.Run) int64 {
	_, bytes := r.Size()
	return bytes
}

// mergeLayers writes one write for each key of some layers, which are oldest first. If final is set, it leaves out those that
// add nothing. It frees the layers.
func mergeLayers(space *spill.Space, layers []layer, shard int, final bool) *spill.Writer {
	runs := make([]*spill.Run, len(layers))
	for i, l := range layers {
		runs[i] = l.run
	}
	var weight []byte
	out, c := space.NewIndexedWriter(), spill.Merge(runs, shard)
	for ok := c.Next(); ok; {
		w := c.Write()
		for ok = c.Next(); ok && bytes.Equal(c.Key, w.Key); ok = c.Next() {
			w = followedBy(w, c.Write(), &weight)
		}
		if !final || !isNoOp(&w) {
			out.Add(shard, spill.WriteEntry(w))
		}
	}
	spill.Free(runs...)
	return out
}

// followedBy combines two consecutive writes of one key into one, by the same rules as for writes in memory. It encodes
// a new weight in buf.
func followedBy(older, newer state.Write, buf *[]byte) state.Write {
	if newer.Op != state.Merge {
		return newer
	}
	if n := Weight(newer.Value); n > 0 {
		*buf = AppendWeight((*buf)[:0], Weight(older.Value)+n)
		older.Value = *buf
		if older.Op == state.Delete {
			older.Op = state.Set
		}
	}
	return older
}

// withLayers returns the nearest write to a key: the one in memory, which may be nil, or that of a layer. direction is 1
// for the first write from the key on, and -1 for the last one before it. The result is valid until the next call.
func (p *pending) withLayers(held *state.Write, key []byte, direction int) *state.Write {
	if held == nil && len(p.layers) == 1 && direction > 0 { // as when a load reads a shared index
		return p.layers[0].Seek(key)
	}
	best := &p.nearest
	found := held != nil
	if found {
		*best = *held
	}
	for _, layer := range slices.Backward(p.layers) {
		var w *state.Write
		if direction > 0 {
			w = layer.Seek(key)
		} else {
			w = layer.SeekBefore(key)
		}
		if w == nil {
			continue
		}
		switch order := direction * bytes.Compare(w.Key, best.Key); {
		case !found || order < 0:
			*best, found = *w, true
		case order == 0:
			*best = followedBy(*w, *best, &p.weight)
		}
	}
	if !found {
		return nil
	}
	return best
}
