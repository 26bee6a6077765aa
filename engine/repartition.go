package engine

import (
	"encoding/binary"
	"fmt"

	"github.com/cespare/xxhash/v2"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/probe"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/plan/roworder"
)

// maxPartitions is how many partitions a repartitioning may have: each is a shard of a store with the default number of shards.
const maxPartitions = plan.DefaultShards

// Shuffle spreads the values over n partitions by a hash of their record's location, so the result does not depend on
// batch boundaries. See [PartitionBy] for the rules of repartitioning.
func (s Stream[T]) Shuffle(n int) Stream[T] {
	s.flow, s.n = move(s.flow, s.n, repartition{"shuffle", n, shuffle})
	return s
}

func shuffle(b *builder, _ *stepName, keys [][]byte) placer {
	var of, text []byte // the encoded current partition, and the input of the hash
	var at, nth int64   // the current record's offset, and the number of values that it has produced so far
	b.begin = append(b.begin, func(rc *rec) {
		p := rc.tc.Partition
		of = fmt.Appendf(of[:0], "%q %q %d", p.Source, p.Topic, p.Number)
		at, nth = batch.NoOffset, 0
	})
	return func(rc *rec, _ any, put func([]byte) bool) {
		if rc.offset != at {
			at, nth = rc.offset, 0
		}
		text = binary.AppendVarint(binary.AppendVarint(append(text[:0], of...), at), nth)
		nth++
		put(keys[xxhash.Sum64(text)%uint64(len(keys))])
	}
}

// PartitionBy sends values with equal keys to the same one of n partitions. Keys are as for [GroupBy].
//
// After any repartitioning, [PartitionAggregate], [PartitionPersist] and [Batch.Partition] see the new partitions
// instead of the sources'. A value's partition never depends on the machine. n is between 1 and 256, and is part of the
// pipeline's definition because results can depend on it. Within a partition, values are ordered by their original
// source id, topic, partition and offset. They keep their event times. All fields of T must be exported.
func PartitionBy[K comparable, T any](s Stream[T], key func(T) K, n int) Stream[T] {
	s.flow, s.n = partitionBy(anyStream{s.flow, s.n}, keysOf(&key), probe.Func1(&key), n)
	return s
}

func partitionBy(s anyStream, keys keyFunction, watched *probe.Function, n int) (*flow, *node) {
	s.p.sends(keys.typ)
	codec, err := value.AnyKeyOf(keys.typ)
	if err != nil {
		s.p.errorf("PartitionBy: %w", err)
		out := s.derive()
		return out.flow, out.n
	}
	s.p.watchKey(new("partition_by"), watched)
	return move(s.flow, s.n, repartition{"partition_by", n, func(b *builder, at *stepName, parts [][]byte) placer {
		key := keys.newWriter(codec, b)
		return func(rc *rec, box any, put func([]byte) bool) {
			if key.encode(rc, at.step, box) {
				put(parts[xxhash.Sum64(key.encoded)%uint64(n)])
			}
		}
	}})
}

// Partition sends each value to the partition that f returns. A result outside 0 to n-1 is a bad record. It is
// Trident's partition with a custom grouping. See [PartitionBy] for the rules of repartitioning.
func (s Stream[T]) Partition(n int, f func(T) int) Stream[T] {
	s.flow, s.n = partition(s.flow, s.n, n, probe.Func1(&f), func(box any) int { return f(*box.(*T)) })
	return s
}

//go:noinline
func partition(in *flow, at *node, n int, watched *probe.Function, choose partitionFunc) (*flow, *node) {
	in.p.watch(new("partition"), watched)
	return move(in, at, repartition{"partition", n, choose.place})
}

// partitionFunc returns the partition of a boxed value.
type partitionFunc func(box any) int

func (f partitionFunc) place(b *builder, at *stepName, keys [][]byte) placer {
	return func(rc *rec, box any, put func([]byte) bool) {
		var i int
		if !b.careful {
			i = f(box)
		} else if !rc.guard(at.step, func() { i = f(box) }) {
			return
		}
		if i < 0 || i >= len(keys) {
			rc.bad(at.step, fmt.Errorf("partition %d of %d", i, len(keys)))
			return
		}
		put(keys[i])
	}
}

// Broadcast sends each value to all n partitions. See [PartitionBy] for the rules of repartitioning.
func (s Stream[T]) Broadcast(n int) Stream[T] {
	s.flow, s.n = move(s.flow, s.n, repartition{"broadcast", n, broadcast})
	return s
}

func broadcast(_ *builder, _ *stepName, keys [][]byte) placer {
	return func(_ *rec, _ any, put func([]byte) bool) {
		for _, k := range keys {
			if !put(k) {
				return
			}
		}
	}
}

// Global sends all values to one partition. See [PartitionBy] for the rules of repartitioning.
func (s Stream[T]) Global() Stream[T] {
	s.flow, s.n = move(s.flow, s.n, repartition{"global", 1, broadcast})
	return s
}

// BatchGlobal sends all values of a batch to one of n partitions, which rotates with the txid. See [PartitionBy] for
// the rules of repartitioning.
func (s Stream[T]) BatchGlobal(n int) Stream[T] {
	s.flow, s.n = move(s.flow, s.n, repartition{"batch_global", n, rotate})
	return s
}

func rotate(_ *builder, _ *stepName, keys [][]byte) placer {
	return func(rc *rec, _ any, put func([]byte) bool) {
		put(keys[uint64(rc.tc.Batch.Txid)%uint64(len(keys))])
	}
}

// IdentityPartition returns s. It exists to match Trident's identityPartition.
func (s Stream[T]) IdentityPartition() Stream[T] { return s }

// repartition is a mover that divides its values among n partitions.
type repartition struct {
	kind string
	n    int
	// place returns the placer of one task. keys has the key of each partition.
	place func(b *builder, at *stepName, keys [][]byte) placer
}

func (r repartition) declare(m *mover) {
	p := m.in.p
	full := r.kind
	if r.kind != "global" {
		full = fmt.Sprintf("%s into %d", r.kind, r.n)
	}
	switch err := m.begin(full); {
	case err != nil:
		p.errorf("%s: %w", r.kind, err)
		return
	case r.n < 1 || r.n > maxPartitions:
		p.errorf("%s: %d partitions; expected 1 to %d", r.kind, r.n, maxPartitions)
		return
	}
	p.orderOf(m.exchange).Emits = roworder.Moved(r.n > 1)
	forwardTimestamps(m.in.flow, m.exchange)
	if r.n == 1 {
		p.onOneSlot(m.exchange)
	}
	m.send(r.n, func(b *builder) placer { return r.place(b, m.step, partKeys(r.n)) })
	m.receive(func(_ *rowsTask, _ []any, rows []row) []row { return rows })
}
