package compute

import (
	"bytes"
	"context"
	"slices"

	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/internal/base/mem"
	"github.com/tridentd/tridentd/internal/plan"
)

// A batch deletes the keys of Job.Deleted from each plan.Deletable exchange. Every such key gets an empty delta, so the
// shards visit it in its turn, also if it is in a page or the deltas spill. They then delete the key in place of applying
// its deltas. The batch reads no input, so other deltas can come only from the windows and timers of earlier input.

// deletedKeys are the sorted keys that a batch deletes from one state. None is a prefix of another.
type deletedKeys []string

// deletedFrom returns the keys that the batch deletes from an exchange, or nil.
func (j *Job) deletedFrom(e *plan.Exchange) deletedKeys {
	for i := range j.Deleted {
		if e.Deletable != nil && e.Deletable.State == j.Deleted[i].State {
			return j.Deleted[i].Keys
		}
	}
	return nil
}

// covers reports whether a key of an exchange is one of the keys, or begins with one.
func (d deletedKeys) covers(key []byte) bool {
	at, found := slices.BinarySearch(d, mem.Text(key))
	return found || at > 0 && bytes.HasPrefix(key, []byte(d[at-1]))
}

// addDeleted adds the empty deltas of the deleted keys to the input of an exchange.
func (s *Stages) addDeleted(ctx context.Context, in *shardInput, prior Past) error {
	in.deleted = in.job.deletedFrom(in.exchange)
	if in.deleted == nil {
		return nil
	}
	return s.addOwnDeltas(in, nil, func(add func(key []byte) error) error {
		for _, key := range in.deleted {
			var err error
			if in.exchange.Deletable.ByPrefix {
				err = s.eachKeyWith(ctx, prior, in.exchange.OwnState().Schema.Name, []byte(key), add)
			} else {
				err = add([]byte(key))
			}
			if err != nil {
				return err
			}
		}
		return nil
	})
}

// eachKeyWith calls f for each key with a prefix that a state has before the batch. It may repeat keys, and include some
// that batches in flight have deleted.
func (s *Stages) eachKeyWith(ctx context.Context, prior Past, name string, prefix []byte, f func(key []byte) error) error {
	snap, err := s.cfg.Store().Snapshot()
	if err != nil {
		return err
	}
	defer snap.Close() //nolint:errcheck // it only reads
	end := enc.PrefixEnd(prefix)
	for row, err := range snap.Scan(ctx, name, prefix, end) {
		if err == nil {
			err = f(row.Key)
		}
		if err != nil {
			return err
		}
	}
	for _, earlier := range prior.Overlays {
		if earlier[name] == nil {
			continue
		}
		for _, writes := range earlier[name].shards {
			for _, w := range between(writes, prefix, end) {
				if err := f(w.Key); err != nil {
					return err
				}
			}
		}
	}
	return nil
}

// deletes reports whether the batch deletes a key.
func (w *shardWorker) deletes(key []byte) bool {
	return w.in.deleted != nil && w.in.deleted.covers(key)
}

// discardRest skips the current key's deltas beyond the loaded piece.
func (w *shardWorker) discardRest() { w.sorted.Rest()(func([]byte) bool { return true }) }

// deleteFolded deletes a key of a plan.Fold, whose loaded deltas end at the given position. The digest does not depend on
// whether the key has a row, because a mergeable state is not read.
func (w *shardWorker) deleteFolded(ctx context.Context, st *plan.State, key []byte, end int, out *shardOutput) error {
	if w.sorted.Continues(end) {
		w.discardRest()
	}
	if w.sends && w.retractions.stage != nil && !w.isInUnsent(key) {
		w.reads++
		old, exists, err := w.old.state.get(ctx, out.shard, key)
		if exists && err == nil {
			err = w.retract(key, old)
		}
		if err != nil {
			return err
		}
	}
	if w.sends && st.Emit&plan.EmitDeletes != 0 {
		if err := w.emit(key, nil); err != nil {
			return err
		}
	}
	w.write(key, nil, false, out)
	out.digest = out.digest.bytes(key).nullable(nil)
	out.changes++
	return w.spillIfNeeded(out)
}
