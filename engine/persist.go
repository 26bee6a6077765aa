package engine

import (
	"context"
	"fmt"
	"reflect"
	"slices"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/probe"
	"github.com/tridentd/tridentd/internal/base/spill"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/state"
	"github.com/tridentd/tridentd/txstate"
)

// KV lets the function of a [PartitionPersist] read and write its state. Reads see the writes of the current batch.
type KV[K comparable, V any] struct {
	ctx  context.Context
	st   plan.ReadWriter
	key  *value.Codec[K]
	row  *value.Row[V]
	kbuf []byte
	vbuf []byte

	written writtenRows
}

// Get returns the value of key; ok is false if there is none.
func (s *KV[K, V]) Get(key K) (v V, ok bool, err error) {
	if s.kbuf, err = s.key.Encode(s.kbuf[:0], key); err != nil {
		return v, false, err
	}
	b, ok, err := s.st.Get(s.ctx, s.kbuf)
	if err != nil || !ok {
		return v, false, err
	}
	v, err = s.row.Decode(b)
	return v, err == nil, err
}

// Set stores the value of key.
func (s *KV[K, V]) Set(key K, v V) (err error) {
	if s.kbuf, err = s.key.Encode(s.kbuf[:0], key); err != nil {
		return err
	}
	if s.vbuf, err = s.row.Encode(s.vbuf[:0], v); err != nil {
		return err
	}
	s.st.Set(s.kbuf, s.vbuf)
	if s.written != nil {
		s.written.note("", s.kbuf, s.vbuf, s.decode)
	}
	return nil
}

// Delete removes key.
func (s *KV[K, V]) Delete(key K) (err error) {
	if s.kbuf, err = s.key.Encode(s.kbuf[:0], key); err != nil {
		return err
	}
	s.st.Delete(s.kbuf)
	if s.written != nil {
		s.written.note("", s.kbuf, nil, nil)
	}
	return nil
}

// PartitionPersist calls update with each partition's values in a batch, in offset order, and update modifies the named
// state freely. It is Trident's partitionPersist. Partitions are processed one at a time, in order, and each sees the
// writes of the earlier ones. If update fails, nothing of the batch is applied, and the pipeline stops unless the error
// is [Transient]. That holds under every bad-record policy, because no single record is at fault.
//
// After a repartitioning or an updater, the partitions are the tasks of that step.
//
// The key columns are named as for [GroupBy].
func PartitionPersist[K comparable, V, T any](s Stream[T], name string, update func(b *Batch, values []T, st *KV[K, V]) error, keyName ...string) {
	s.p.watch(new("persist "+name), probe.Func3(&update))
	persist(s, name, func(b *Batch, values []T, st *KV[K, V], _ plan.ReadWriter) error { return update(b, values, st) }, keyName)
}

// PartitionPersistEmit is like [PartitionPersist], and returns the stream of what update emits, in order. It is
// Trident's newValuesStream of a partitionPersist. A value must not be modified after it is emitted.
func PartitionPersistEmit[U any, K comparable, V, T any](s Stream[T], name string, update func(b *Batch, values []T, st *KV[K, V], emit func(U)) error, keyName ...string) Stream[U] {
	p := s.p
	step := "persist " + name
	out := Stream[U]{n: newNode[U](""), flow: &flow{p: p, sources: s.sources, trail: s.trail.downstream(&step)}}
	out.at = p.inflows.order.addPersistResults()
	out.trail.state = name
	out.trail.id = stepID{plan.VersionOfState, name}
	if p.hasStage(name) {
		p.errorf("state %s: a batch aggregate, or a state that feeds a stream, has the same name", name)
	}
	p.watch(&step, probe.Func4(&update))
	def := persist(s, name, func(b *Batch, values []T, st *KV[K, V], rw plan.ReadWriter) error {
		return update(b, values, st, func(v U) { rw.Emit(v) })
	}, keyName)
	if def != nil {
		def.Next = func() plan.RowTask { return &persistTask[U]{chains: chains{n: out.n}, name: name} }
		p.placed[def] = len(p.exchanges)
	}
	return out
}

// persistTask forwards what a persist emitted for one task.
type persistTask[U any] struct {
	chains
	name string
	row  int64
}

func (t *persistTask[U]) Begin(tc *plan.TaskContext) error {
	tc.Careful = true // there is no source record here, so a panic is attributed to its step
	tc.Partition = batch.Partition{Source: t.name, Number: int32(tc.Shard)}
	t.row = 0
	return t.start(tc)
}

func (t *persistTask[U]) Row(row any) error {
	v, _ := row.(U) // the assertion fails for a nil interface value, which correctly leaves v nil
	t.rc.offset, t.rc.time = t.row, txstate.NoTime
	t.row++
	forward(&t.chains, v)
	return t.rc.err
}

func (t *persistTask[U]) End() error { return t.finish() }

// persist adds a PartitionPersist to the pipeline. If K or V cannot be stored, it records an error and returns nil.
func persist[K comparable, V, T any](
	s Stream[T], name string, update func(b *Batch, values []T, st *KV[K, V], rw plan.ReadWriter) error, keyName []string,
) *plan.Persist {
	p := s.p
	p.addState(name)
	p.checkPersist(name)
	p.checkSharedAnswers(name, s.flow, reflect.TypeFor[T]())
	key, err := value.KeyOf[K](keyName...)
	if err != nil {
		p.errorf("state %s: key: %w", name, err)
		return nil
	}
	row, err := value.RowOf[V]()
	if err != nil {
		p.errorf("state %s: value: %w", name, err)
		return nil
	}
	index := len(p.persists)
	step := "persist " + name
	def := &plan.Persist{
		Name:    name,
		Schema:  state.Schema{Name: name, Kind: "rows", Key: key.Columns(), Values: row.Columns()},
		Regroup: regroupValues[T],
		Apply: func(ctx context.Context, b *batch.Batch, part batch.Partition, rows any, st plan.ReadWriter) (err error) {
			defer func() {
				if v := recover(); v != nil {
					err = panicError(v)
				}
				err = persistError(err, step, b, part)
			}()
			return update(&Batch{b: b, part: part, step: step}, rows.([]T), &KV[K, V]{ctx: ctx, st: st, key: key, row: row}, st)
		},
	}
	p.persists = append(p.persists, def)
	p.define(s.trail, name, "persist")
	p.storesTable(name, reflect.TypeFor[K](), reflect.TypeFor[V](), row.Columns())
	p.report.dependsOnBatches(&name, perBatch)
	p.describe("  state %s: rows by %s, kept by partition", name, columnNames(key.Columns()))
	// The size of the memory that a value points to is unknown, so each value is counted with a fixed estimate.
	valueBytes := 2*int(reflect.TypeFor[T]().Size()) + 64
	content := spill.Content{Op: step, What: "the values that the function takes in one batch", Remedy: spill.SmallerBatches}
	order := p.inflows.order.addPersistInput(s.at)
	attach(s, func(b *builder) push[T] {
		var rows []T
		var rowKeys [][]byte // nil unless the batch sorts the rows
		var size int
		var account spill.Account
		keys := p.newOrderKeys(b, order)
		// Each batch gets a new slice, because the previous batch may still use the old one.
		b.begin = append(b.begin, func(rc *rec) {
			rows, rowKeys = nil, nil
			size = 0
			account = rc.tc.Space.Account()
		})
		b.end = append(b.end, func(rc *rec) {
			if len(rows) > 0 {
				rc.tc.Persist[index] = rows
				if rowKeys != nil {
					rc.tc.Persist[index] = unsortedValues[T]{rows, rowKeys}
				}
				rc.tc.Rows.Add(plan.SentRows{To: len(rc.tc.Out) + index, Rows: int64(len(rows))})
			}
		})
		return func(rc *rec, v T) {
			size += valueBytes
			if keys != nil {
				key := slices.Clone(keys.next(rc))
				rowKeys = append(rowKeys, key)
				size += len(key) + valueBytes // sorting copies the value
			}
			if err := account.Pin(size, &content); err != nil {
				rc.fail(err)
				return
			}
			rows = append(rows, v)
		}
	})
	return def
}

func persistError(err error, step string, b *batch.Batch, p batch.Partition) error {
	if err == nil {
		return nil
	}
	if t := asTransient(err, step); t != nil {
		return t.At(p, batch.NoOffset)
	}
	for _, r := range b.Ranges {
		if r.Partition == p {
			err = fmt.Errorf("%w, on the values of offsets [%d,%d)", err, r.Start, r.End)
		}
	}
	return batch.NewError(batch.Permanent, batch.CodeUserError, step, fmt.Errorf("update function: %w", err),
		"fix the function; nothing of this batch was applied").At(p, batch.NoOffset)
}
