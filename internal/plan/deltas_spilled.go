package plan

import (
	"slices"

	"github.com/tridentd/tridentd/internal/base/spill"
)

// Runs returns the deltas that have spilled, oldest first. Each run has a part for each shard, or only one part if the
// deltas are read in order. A part has its deltas as they were added: the reader sorts those of all runs at once.
func (d *Deltas) Runs() []*spill.Run { return d.runs }

// Spill moves the deltas that are in memory to a new run. It does not overwrite their keys and values.
func (d *Deltas) Spill(space *spill.Space, inOrder bool) {
	d.writeRun(space, inOrder)
	d.account.Release()
	d.deltaBuffers = deltaBuffers{}
}

func (d *Deltas) writeRun(space *spill.Space, inOrder bool) {
	if len(d.entries) == 0 {
		return
	}
	w := space.NewWriter()
	if inOrder {
		for _, e := range d.entries {
			w.Add(0, spill.Entry{Key: d.Key(&e), Value: d.Value(&e)})
		}
	} else {
		d.groupByShard()
		const ahead = 16 // the entries of a shard are scattered over the arena
		for i, e := range d.sorted {
			if i+ahead < len(d.sorted) {
				d.PrefetchEntry(d.sorted[i+ahead])
			}
			w.Add(e.Shard(), spill.Entry{Key: d.Key(&e), Value: d.Value(&e)})
		}
	}
	d.runs = append(d.runs, w.Flush())
}

// laterRunBytes is the size at which deltas spill once they have a run. All of them will go to disk, so growing their
// buffers to the whole budget again would gain nothing. Much smaller runs would take many reads for each shard.
func laterRunBytes(space *spill.Space) int {
	const most = 32 << 20
	return min(space.Quarter()/2, most)
}

// relieve spills the deltas that have been added. It keeps buffers of the usual size for the next ones.
func (d *Deltas) relieve() {
	space := d.account.Space()
	d.writeRun(space, d.inOrder)
	d.account.Release()
	d.truncate()
	if cap(d.arena)+deltaBytes*cap(d.entries) > 4*space.Piece() {
		d.deltaBuffers = deltaBuffers{}
	}
}

// LoadEntries replaces d with the deltas that a spill.PartReader has read, without a copy. They are finished, and are all
// in shard 0. Earlier keys and values of d stay valid.
func (d *Deltas) LoadEntries(arena []byte) {
	all := d.sorted[:0]
	for rest := arena; len(rest) > 0; {
		var e spill.Entry
		rest = e.Decode(rest)
		at := len(arena) - len(rest) - len(e.Value) - len(e.Key)
		all = append(all, Delta{key: uint32(at), keyLen: uint32(len(e.Key)), valLen: uint32(len(e.Value))})
	}
	*d = Deltas{shards: 1}
	d.deltaBuffers = deltaBuffers{arena: arena, entries: slices.Clip(all), sorted: all, starts: []int32{0, int32(len(all))}}
}
