package compute

import (
	"bytes"
	"context"
	"iter"
	"slices"

	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/state"
)

// sweep yields the keys that a shard has in an operator's output, in order: see plan.SweepOutput. It may also yield
// keys that a batch in flight has deleted.
type sweep struct {
	snapshot *pebblestate.Snapshot
	pull     func() (pebblestate.Row, error, bool)
	stop     func()
	stored   []byte          // the next key of the snapshot; nil after the last
	pending  [][]state.Write // what is left of the writes of the batches in flight
}

// beginSweep implements plan.SweepOutput.
func (k *keyWorker) beginSweep(ctx context.Context) error {
	w := k.worker
	snapshot, err := w.stages.cfg.Store().Snapshot()
	if err != nil {
		return err
	}
	s, shard := &sweep{snapshot: snapshot}, k.out.shard
	s.pull, s.stop = iter.Pull2(snapshot.ScanShard(ctx, k.process.Output.Schema.Name, shard, k.key, nil))
	for _, o := range w.in.output.overlays {
		s.pending = append(s.pending, o.shards[shard][firstFrom(o.shards[shard], k.key):])
	}
	k.sweep = s
	if err := s.advance(); err != nil {
		return err
	}
	return s.skip(k.key)
}

func (k *keyWorker) endSweep() {
	if s := k.sweep; s != nil {
		s.stop()
		_ = s.snapshot.Close() // it only reads
		k.sweep = nil
	}
}

// sweepTo calls the operator for the remaining keys of the sweep that are less than next, or for all of them if next is
// nil.
func (k *keyWorker) sweepTo(ctx context.Context, next []byte) error {
	for {
		key := k.sweep.first()
		if key == nil || next != nil && bytes.Compare(key, next) >= 0 {
			k.key = next
			return k.sweep.skip(next)
		}
		k.key, k.deltas = key, k.deltas[:0]
		if err := k.work(ctx, key, nil); err != nil {
			return err
		}
		if err := k.sweep.skip(key); err != nil {
			return err
		}
	}
}

// first returns the least key that is left, or nil.
func (s *sweep) first() []byte {
	least := s.stored
	s.pending = slices.DeleteFunc(s.pending, func(writes []state.Write) bool { return len(writes) == 0 })
	for _, writes := range s.pending {
		if least == nil || bytes.Compare(writes[0].Key, least) < 0 {
			least = writes[0].Key
		}
	}
	return least
}

// skip drops a key if it is the first.
func (s *sweep) skip(key []byte) error {
	for i, writes := range s.pending {
		if len(writes) > 0 && bytes.Equal(writes[0].Key, key) {
			s.pending[i] = writes[1:]
		}
	}
	if s.stored == nil || !bytes.Equal(s.stored, key) {
		return nil
	}
	return s.advance()
}

func (s *sweep) advance() error {
	row, err, _ := s.pull()
	s.stored = row.Key
	return err
}
