package engine

import (
	"cmp"
	"reflect"

	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/internal/base/probe"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/op/dedup"
	"github.com/tridentd/tridentd/internal/op/stamps"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/plan/roworder"
	"github.com/tridentd/tridentd/state"
)

// Dedup keeps the first value of each key and drops the later ones, in whichever batch they arrive. Values keep their
// event times and their order within a partition. Each value whose whole key is null passes: see [Stream.NullsEqual].
//
// The keys are stored in a state called name: indefinitely or, with a ttl, for that long after their first value. With
// a ttl in event time, a value is dropped only if it is less than the ttl before or after one that has passed. Keys are
// then kept for twice the ttl, plus the [AllowedLateness] of the windows downstream. A value is rejected as late if it could
// repeat one that has been forgotten. The type of the values must have only exported fields.
func Dedup[K comparable, T any](s Stream[T], name string, key func(T) K, ttl ...Expiry) Stream[T] {
	o := newOperator(name, inputOf(s))
	nullKeys := separateNulls[K](o.e, plan.IsAllNull)
	wire := deduplicate(s, o, false, key, ttl)
	if wire == nil {
		return outputOf[T](o)
	}

	o.p.report.appendOnly(name)

	keys := o.p.orderOf(o.e)
	keys.Emits = roworder.Forwarded
	ordered := len(o.p.exchanges)
	o.e = dedup.RestoreOrder(o.e, func() plan.StageTask { return &reorderTask{name: name, to: ordered} })
	o.p.exchanges = append(o.p.exchanges, o.e)
	*o.p.orderOf(o.e) = roworder.Step{Inputs: []*roworder.Step{keys}, Emits: roworder.Forwarded}
	forwardTimestamps(s.flow, o.e)
	out := outputOf[T](o)
	out.timed = s.timed
	out.n.nullKeys = nullKeys
	stageOf(o.e, out, func(t *operatorTask, _, b []byte) error {
		v, r, err := readCarried(&t.rowsTask, wire, b)
		if err == nil {
			t.rc.key = nil // a rejected value is identified by its record
			passOn(&t.rowsTask, v, r)
		}
		return err
	})
	return out
}

// DedupLast returns the last value of each key as an updating stream. With a ttl, a row is retracted that long after
// its key's last value. It orders the values of a key as [Latest] does, but keeps no table that could be looked up or
// queried. Otherwise see [Dedup].
func DedupLast[K comparable, T any](s Stream[T], name string, key func(T) K, ttl ...Expiry) Updating[T] {
	o := newOperator(name, inputOf(s))
	nullKeys := separateNulls[K](o.e, plan.IsAllNull)
	wire := deduplicate(s, o, true, key, ttl)
	out := outputOf[identified[T]](o)
	out.timed = s.timed
	out.n.nullKeys = nullKeys
	if wire == nil {
		return updatingOf(out)
	}
	from := newProducer(o.e, o.index, o.e.OwnState().Schema.Key)
	o.p.report.updating(name, columnNames(from.key))
	o.obstacle = "DedupLast stores only keys, unlike Latest"
	readableStageOf(o, out, func(t *operatorTask, key, b []byte) error {
		key, b = dedup.ReadLast(*nullKeys, key, b)
		id := from.changed(&t.rc, key, &t.buf)
		if b == nil { // the key has expired
			return nil
		}
		v, r, err := readCarried(&t.rowsTask, wire, b)
		if err == nil {
			passOn(&t.rowsTask, identified[T]{id, v}, r)
		}
		return err
	})
	return updatingOf(out, from)
}

// deduplicate adds a dedup.Operator and sends it the values. Unless last is set, each is preceded by its position. It
// returns nil after an error.
func deduplicate[K comparable, T any](s Stream[T], o *operator, last bool, key func(T) K, ttl []Expiry) *value.Wire[T] {
	keys, errKeys := value.KeyOf[K]()
	wire, errWire := value.WireOf[T]()
	if err := cmp.Or(errKeys, errWire); err != nil {
		o.p.errorf("dedup %s: %w", o.name, err)
		return nil
	}
	o.p.watchKey(new("dedup "+o.name), probe.Func1(&key))
	x, step := o.expiry(ttl), "first by "
	if last {
		step = "last by "
	}
	schema := state.Schema{Name: o.name, Kind: "opaque", Key: keys.Columns()}
	own := dedup.Install(o.e, schema, dedup.Operator{Last: last, TTL: int64(x.after), Clock: x.clock})
	if own.Lags {
		o.trail.lateRows = lagRule(own)
	}
	o.followWatermark(x)
	isStamped := last && o.p.addStamps(s.flow, &stamps.Table{Name: o.name, TTL: x.after, Dedup: o.e}) != nil
	o.add(step + columnNames(keys.Columns()) + x.text())
	o.defineStates()
	o.stores(reflect.TypeFor[K]())
	o.p.report.dependsOnBatches(&o.name, keptByArrival)
	o.p.noteSent(o.e, reflect.TypeFor[T]())
	o.p.orderOf(o.e).Needs = roworder.KeyOrder
	o.e.KeyColumns = keys.Columns()
	exchange := o.e // Dedup adds a second one
	attachExchange(s, o.index, func(b *builder) push[T] {
		carrier := &carrier[T]{wire: wire, keepsTimestamps: !last}
		send := (*rec).send
		if isStamped {
			send = (*rec).sendStamped
		}
		var sent int64
		var keyBuf, position, delta []byte
		clock := plan.NoWatermark
		b.begin = append(b.begin, func(rc *rec) {
			sent = 0
			if own.Lags {
				clock = rc.tc.Cutoffs.Clock(own, rc.tc.Watermarks)
			}
		})
		return func(rc *rec, v T) {
			delta = delta[:0]
			if isStamped {
				delta = stamps.AppendHead(delta, rc.stampOrigin(), rc.timestamp(), stamps.Sets)
			}
			delta = dedup.AppendHeader(delta, x.timeOf(rc), !rc.canBeLate())
			if !last {
				position = appendPosition(position[:0], rc, sent)
				delta = enc.AppendBytes(enc.AppendUvarint(delta, uint64(rc.tc.Partition.Number)), position)
				sent++
			}
			encoded := rc.try(b, o.name, func() (err error) {
				if keyBuf, err = keys.Encode(keyBuf[:0], key(v)); err == nil {
					delta, err = carrier.append(rc, delta, v)
				}
				return err
			})
			if !encoded {
				return
			}
			if clock.Passed(rc.time) && rc.canBeLate() && !exchange.NullKeys.Passes(keyBuf) {
				rc.rejectLate(o.index, o.name, clock, clock.ForgottenCause(rc.time))
				return
			}
			rc.tc.Keys.Row(o.index, keyBuf)
			if err := send(rc, o.index, keyBuf, delta); err != nil {
				rc.fail(tooLarge(o.name, err))
			}
		}
	})
	return wire
}

// appendPosition appends a key that orders the nth value of a task among those of all tasks.
func appendPosition(dst []byte, rc *rec, n int64) []byte {
	p := rc.tc.Partition
	dst = value.AppendKey(value.AppendKey(dst, value.StringOf(p.Source)), value.StringOf(p.Topic))
	return value.AppendKeyInt(value.AppendKeyInt(dst, int64(p.Number)), n)
}

// reorderTask sends each value that passes a Dedup to the shard of its partition, with its position as the key.
type reorderTask struct {
	name string
	to   int // the index of the second exchange
	out  *plan.Deltas
}

// Begin implements plan.StageTask.
func (t *reorderTask) Begin(tc *plan.TaskContext) error {
	t.out = tc.Out[t.to]
	return nil
}

// Row implements plan.StageTask.
func (t *reorderTask) Row(key, b []byte) error {
	r := enc.NewReader(b)
	partition, position := r.Uvarint(), r.Bytes()
	if r.Err() != nil {
		return internalError(t.name, key, r.Err())
	}
	if err := t.out.AddAt(int(min(partition, uint64(t.out.Shards()-1))), position, r.Rest()); err != nil {
		return tooLarge(t.name, err)
	}
	return nil
}

// End implements plan.StageTask.
func (*reorderTask) End() error { return nil }
