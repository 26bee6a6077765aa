package share

import (
	"bytes"
	"cmp"
	"context"
	"maps"
	"slices"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/internal/base/spill"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/state"
)

// A change of the pipeline reaches a slot as its edits: a list of states to clear, followed by writes. The slot turns
// them into ordinary write sets, with a deletion for each row that it has of a cleared state. The journal, its images
// and a restore therefore treat a change like a batch.

// AppendCleared begins the encoding of a slot's edits.
func AppendCleared(b []byte, states []string) []byte {
	return enc.AppendList(b, states, enc.AppendString)
}

// AppendEdit adds a write to the encoding of a slot's edits. The last write of a key counts.
func AppendEdit(b []byte, name string, w state.Write) []byte {
	b = append(enc.AppendString(b, name), byte(w.Op))
	return enc.AppendBytes(enc.AppendBytes(b, w.Key), w.Value)
}

// stateEdits is what a change does to a slot's rows of one state.
type stateEdits struct {
	cleared bool
	shards  [][]state.Write
}

func decodeEdits(b []byte, shards int) (map[string]*stateEdits, error) {
	all := map[string]*stateEdits{}
	of := func(name string) *stateEdits {
		if all[name] == nil {
			all[name] = &stateEdits{shards: make([][]state.Write, shards)}
		}
		return all[name]
	}
	r := enc.NewReader(b)
	for _, name := range enc.ReadList(r, (*enc.Reader).String) {
		of(name).cleared = true
	}
	for r.Err() == nil && len(r.Rest()) > 0 {
		e := of(r.String())
		w := state.Write{Op: state.Op(r.Byte()), Key: r.Bytes(), Value: r.Bytes()}
		shard := state.ShardOf(w.Key, shards)
		e.shards[shard] = append(e.shards[shard], w)
	}
	if err := r.Done(); err != nil {
		return nil, internalError("the rows of a change: %w", err)
	}
	return all, nil
}

// lastWrites returns the last write of each key, in key order. It reuses writes.
func lastWrites(writes []state.Write) []state.Write {
	slices.Reverse(writes)
	slices.SortStableFunc(writes, func(a, b state.Write) int { return bytes.Compare(a.Key, b.Key) })
	return slices.CompactFunc(writes, func(a, b state.Write) bool { return bytes.Equal(a.Key, b.Key) })
}

// Change is a slot's part of a change of the pipeline. Its write sets are in a temporary file until it is closed.
type Change struct {
	share *Share
	files *spill.Pool
	built *assembly
}

// NewChange returns a change that has not been built yet.
func (s *Share) NewChange() *Change {
	files := s.cfg.newFiles(s.DB())
	return &Change{share: s, files: files, built: &assembly{prepared: prepared{space: files.NewSpace()}}}
}

// Build computes the write sets with which the edits take effect as txid. It waits until the txid before is applied.
func (c *Change) Build(ctx context.Context, txid batch.Txid, edits []byte) error {
	s := c.share
	s.mu.Lock()
	before := pebblestate.Point{Generation: s.applied.generation, Txid: txid - 1}
	s.mu.Unlock()
	snap, err := s.history.acquire(ctx, s.cfg.Slot, before)
	if err != nil {
		return err
	}
	defer s.history.release(snap, time.Now(), 0)
	byState, err := decodeEdits(edits, snap.shards)
	if err != nil {
		return err
	}
	for _, name := range slices.Sorted(maps.Keys(byState)) {
		e := byState[name]
		c.built.beginSet(&state.WriteSet{State: name, Shards: e.shards})
		for shard := range e.shards {
			if err := c.addShard(ctx, snap.Snapshot, name, e, shard); err != nil {
				return err
			}
		}
		c.built.endSet()
	}
	c.built.sets = slices.DeleteFunc(c.built.sets, func(set *state.WriteSet) bool { return !isSpilled(set) })
	return c.built.space.Err()
}

// addShard adds the writes of one shard. If the state is cleared, it merges them with deletions of all other rows.
func (c *Change) addShard(ctx context.Context, snap *pebblestate.Snapshot, name string, e *stateEdits, shard int) error {
	writes := lastWrites(e.shards[shard])
	if e.cleared {
		for old, err := range snap.ScanShard(ctx, name, shard, nil, nil) {
			if err != nil {
				return err
			}
			for len(writes) > 0 && bytes.Compare(writes[0].Key, old.Key) < 0 {
				c.built.addWrite(shard, writes[0])
				writes = writes[1:]
			}
			if len(writes) == 0 || !bytes.Equal(writes[0].Key, old.Key) {
				c.built.addWrite(shard, state.Write{Op: state.Delete, Key: old.Key})
			}
		}
	}
	for _, w := range writes {
		c.built.addWrite(shard, w)
	}
	return cmp.Or(context.Cause(ctx), c.built.space.Err())
}

// Sets returns the result of Build, for Share.Append.
func (c *Change) Sets() []*state.WriteSet { return c.built.sets }

// Close removes the temporary file.
func (c *Change) Close() { c.files.Close() }
