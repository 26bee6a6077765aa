package engine

import (
	"encoding/binary"
	"fmt"

	"github.com/cespare/xxhash/v2"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/plan"
)

// maxPartitions is how many partitions a repartitioning may have: each is a shard of a store with the default number of shards.
const maxPartitions = plan.DefaultShards

// Shuffle spreads the values over n partitions by a hash of their record's location, so the result does not depend on
// batch boundaries. See [PartitionBy] for the rules of repartitioning.
func (s Stream[T]) Shuffle(n int) Stream[T] {
	return repartition(s, "shuffle", n, func(b *builder, _ *stepName) placer[T] {
		keys := partKeys(n)
		var of, text []byte // the partition that is worked on, as it is hashed
		var at, nth int64   // the record, and which of its values comes
		b.begin = append(b.begin, func(rc *rec) {
			p := rc.tc.Partition
			of = fmt.Appendf(of[:0], "%q %q %d", p.Source, p.Topic, p.Number)
			at, nth = batch.NoOffset, 0
		})
		return func(rc *rec, _ T, put func([]byte) bool) {
			if rc.offset != at {
				at, nth = rc.offset, 0
			}
			text = binary.AppendVarint(binary.AppendVarint(append(text[:0], of...), at), nth)
			nth++
			put(keys[xxhash.Sum64(text)%uint64(n)])
		}
	})
}

// PartitionBy sends values with equal keys to the same one of n partitions. Keys are as for [GroupBy].
//
// After any repartitioning, [PartitionAggregate], [PartitionPersist] and [Batch.Partition] see the new partitions
// instead of the sources'. A value's partition never depends on the machine. n is between 1 and 256, and is part of the
// pipeline's definition because results can depend on it. Within a partition, values are ordered by their original
// source id, topic, partition and offset. They keep their event times. All fields of T must be exported.
func PartitionBy[K comparable, T any](s Stream[T], key func(T) K, n int) Stream[T] {
	codec, err := value.KeyOf[K]()
	if err != nil {
		s.p.errorf("PartitionBy: %w", err)
		return derive[T](s)
	}
	return repartition(s, "partition_by", n, func(b *builder, at *stepName) placer[T] {
		keys := partKeys(n)
		var buf []byte
		return func(rc *rec, v T, put func([]byte) bool) {
			var k K
			if !b.careful {
				k = key(v)
			} else if !rc.guard(at.step, func() { k = key(v) }) {
				return
			}
			var err error
			if buf, err = codec.Encode(buf[:0], k); err != nil {
				rc.bad(at.step, err)
				return
			}
			put(keys[xxhash.Sum64(buf)%uint64(n)])
		}
	})
}

// Partition sends each value to the partition that f returns. A result outside 0 to n-1 is a bad record. It is
// Trident's partition with a custom grouping. See [PartitionBy] for the rules of repartitioning.
func (s Stream[T]) Partition(n int, f func(T) int) Stream[T] {
	return repartition(s, "partition", n, func(b *builder, at *stepName) placer[T] {
		keys := partKeys(n)
		return func(rc *rec, v T, put func([]byte) bool) {
			var i int
			if !b.careful {
				i = f(v)
			} else if !rc.guard(at.step, func() { i = f(v) }) {
				return
			}
			if i < 0 || i >= n {
				rc.bad(at.step, fmt.Errorf("partition %d of %d", i, n))
				return
			}
			put(keys[i])
		}
	})
}

// Broadcast sends each value to all n partitions. See [PartitionBy] for the rules of repartitioning.
func (s Stream[T]) Broadcast(n int) Stream[T] {
	return repartition(s, "broadcast", n, func(*builder, *stepName) placer[T] {
		keys := partKeys(n)
		return func(_ *rec, _ T, put func([]byte) bool) {
			for _, k := range keys {
				if !put(k) {
					return
				}
			}
		}
	})
}

// Global sends all values to one partition. See [PartitionBy] for the rules of repartitioning.
func (s Stream[T]) Global() Stream[T] {
	return repartition(s, "global", 1, func(*builder, *stepName) placer[T] {
		keys := partKeys(1)
		return func(_ *rec, _ T, put func([]byte) bool) { put(keys[0]) }
	})
}

// BatchGlobal sends all values of a batch to one of n partitions, which rotates with the txid. See [PartitionBy] for
// the rules of repartitioning.
func (s Stream[T]) BatchGlobal(n int) Stream[T] {
	return repartition(s, "batch_global", n, func(*builder, *stepName) placer[T] {
		keys := partKeys(n)
		return func(rc *rec, _ T, put func([]byte) bool) {
			put(keys[uint64(rc.tc.Batch.Txid)%uint64(n)])
		}
	})
}

// IdentityPartition returns s. It exists to match Trident's identityPartition.
func (s Stream[T]) IdentityPartition() Stream[T] { return s }

func repartition[T any](s Stream[T], kind string, n int, place func(b *builder, at *stepName) placer[T]) Stream[T] {
	p := s.p
	full := kind
	if kind != "global" {
		full = fmt.Sprintf("%s into %d", kind, n)
	}
	out, e, index := rowsStage[T](p, full, "")
	after(&out, s)
	wire, err := value.WireOf[T]()
	switch {
	case err != nil:
		p.errorf("%s: %w", kind, err)
		return out
	case n < 1 || n > maxPartitions:
		p.errorf("%s: %d partitions; expected 1 to %d", kind, n, maxPartitions)
		return out
	}
	if n == 1 {
		p.onOneSlot(e)
	}
	// Each partition is a shard: its task is the partition's own, with its rows as the only group.
	sendRows(s, e, index, 0, n, wire, func(b *builder) placer[T] { return place(b, &out.n.stepName) })
	e.Next = func() plan.StageTask {
		vals := &sideOf[T]{wire: wire}
		t := &rowsTask[T]{chains: chains[T]{n: out.n}, stage: e, sides: []side{vals}}
		t.take = func(t *rowsTask[T], _ []byte, rows []row) error {
			t.rc.key = nil // a rejected row is identified by its own location
			for i := range rows {
				t.pass(vals.vals[rows[i].at], &rows[i])
				if t.rc.err != nil {
					break
				}
			}
			return nil
		}
		return t
	}
	return out
}
