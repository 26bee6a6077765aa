package engine

import (
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"

	"github.com/cespare/xxhash/v2"

	"github.com/tridentd/tridentd/internal/base/relname"
	"github.com/tridentd/tridentd/internal/base/unexported"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/client/sinkport"
	"github.com/tridentd/tridentd/internal/op/upsert"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/plan/roworder"
	"github.com/tridentd/tridentd/sink"
	"github.com/tridentd/tridentd/state"
)

// Op says what a [Change] does.
type Op string

// The operations of a [Change].
const (
	OpInsert Op = "insert" // adds a row
	OpUpsert Op = "upsert" // adds a row, or replaces the one with the same key
	OpDelete Op = "delete" // removes a row; the change holds its last version
)

// Change is a change to an updating stream, as a plain value.
type Change[T any] struct {
	Op  Op `json:"op"`
	Row T  `json:"row"`
}

// Changes returns the changelog of u: an [OpInsert] for each row that a batch adds and an [OpDelete] for each that it
// retracts, so an update is one of each. All deletes of a batch precede its inserts. It suits sinks that only append,
// such as files and HTTP. The current rows are stored in the state name.inputs.
func Changes[T any](u Updating[T], name string) Stream[Change[T]] {
	o := newOperator(name, inputOf(u.s))
	o.retractionsFirst = true
	if len(u.producers) > 0 {
		o.p.report.dependsOnBatches(&name, perBatchEvents)
	}
	return changesOf(u, o, nil, nil, func(_ *rec, dst []byte, _ T) ([]byte, error) { return dst, nil })
}

// Upserts returns one change for each key whose row a batch has changed: an [OpUpsert] with the new row, or an
// [OpDelete] if the key no longer has one. If several rows have the same key, the one with the greatest upstream key
// wins: that of the latest window, or of the greatest table key or group. Of the rows of [Inserts], the last wins. The
// current rows are stored in a state called name.
func Upserts[K comparable, T any](u Updating[T], name string, key func(T) K) Stream[Change[T]] {
	o := newOperator(name, inputOf(u.s))
	keys, err := value.KeyOf[K]()
	if err != nil {
		o.p.errorf("Upserts %s: %w", name, err)
		return outputOf[Change[T]](o)
	}
	o.p.report.dependsOnBatches(&name, perBatchEvents)
	key = watchedKey(o.p, new("upserts "+name), key)
	return changesOf(u, o, reflect.TypeFor[K](), keys.Columns(), keyEncoder(keys, key))
}

// changesOf builds Changes if there are no key columns, and Upserts otherwise. keyType may be nil.
func changesOf[T any](
	u Updating[T], o *operator, keyType reflect.Type, columns []state.Column, key encoder[T],
) Stream[Change[T]] {
	wire, err := value.WireOf[T]()
	if err != nil {
		o.p.errorf("%s: %w", o.name, err)
		return outputOf[Change[T]](o)
	}
	o.trail.passesAll = true
	step := "changes"
	insert := OpInsert
	rows := storedColumns[T]("row")
	o.retract(u.producers, slices.Concat(columns, rows))
	o.needsCopy("what has left the pipeline must be taken back exactly, also after its steps have changed")
	if len(columns) > 0 {
		step, insert = "upserts by "+columnNames(columns), OpUpsert
		o.upserts = true
		windows := slices.ContainsFunc(u.producers, func(p *producer) bool { return p.windowed })
		own := upsert.Install(o.e, o.rowsSchema(columns, rows), upsert.Operator{Windows: windows, AppendOnly: len(u.producers) == 0})
		own.Clock = plan.ClockBatch // for the timers of upsert.Resend
		if len(u.producers) == 0 {
			o.p.orderOf(o.e).Needs = roworder.KeyOrder
		}
	}
	o.add(step)
	o.defineStates()
	if o.upserts || o.retractor != nil {
		o.stores(keyType).rows(reflect.TypeFor[T]()).rewrittenBy(func(r reshaping) plan.RewriteRow {
			return upsert.RewriteAppended(r.values(storedValue))
		})
	}
	o.p.report.appendOnly(o.name)
	sendChanges(u, o, key, wireEncoder(wire))
	out := outputOf[Change[T]](o)
	stageOf(o.e, out, func(t *operatorTask, _, deltas []byte) error {
		changes, err := plan.ReadChanges(nil, deltas)
		if err != nil {
			return err
		}
		for _, c := range changes {
			change := Change[T]{Op: insert}
			if c.Retracts() {
				change.Op = OpDelete
			}
			if change.Row, err = decodeWire(wire, c.Row); err != nil || t.rc.err != nil {
				break
			}
			emitUntimed(&t.rowsTask, change)
		}
		return err
	})
	return out
}

// UpsertTarget is a [Target] that keeps one row for each key and can delete it, such as an SQL table with a key or a
// Kafka topic with keyed records.
type UpsertTarget[T any] interface {
	Target[T]
	// DeleteEncoder returns a function that encodes the record for deleting a row, or an error if the target cannot
	// delete. The record's Topic and Key must identify the row. The function follows the rules of Encode.
	DeleteEncoder() (func(row T, r *sink.Record) error, error)
}

// UpsertTo keeps a target equal to the current rows of u. Each batch sends one record for each of the target's keys
// whose row has changed: the new row, or a delete (a tombstone in Kafka). Among rows with the same key it chooses as
// [Upserts] does. Delivery is as in [To]. The current rows are stored in the state name.sink.
//
// If several sinks upsert into one table of PostgreSQL or SQLite, a row stays until the last of them deletes it.
func UpsertTo[T any](u Updating[T], name string, target UpsertTarget[T]) {
	encodeDelete, err := target.DeleteEncoder()
	if err != nil {
		u.s.p.errorf("sink %s: %w", name, err)
	}
	key := func(_ *rec, dst []byte, row T) ([]byte, error) {
		r := sink.Record{Timestamp: sink.NoTimestamp}
		err := encodeDelete(row, &r)
		if err == nil && r.Key == nil {
			err = errors.New("the sink's key is null")
		}
		return value.AppendKey(value.AppendKey(dst, value.StringOf(r.Topic)), value.StringOf(string(r.Key))), err
	}
	columns := []state.Column{{Name: "topic", Type: "string"}, {Name: "key", Type: "string"}}
	topic, isTopic := unexported.Of[sinkport.TopicTarget](target)
	if topic.KeyFormat != "" { // the state holds encoded keys, so another format must be another schema
		columns[1].Name = fmt.Sprintf("key_%016x", xxhash.Sum64String(topic.KeyFormat))
	}
	o := uncheckedOperator(name+".sink", inputOf(u.s))
	o.p.states[o.name] = plan.Identity{Role: plan.RoleSink, Owner: name}
	changes := changesOf(u, o, nil, columns, key)
	def := sendTo(changes, name, target, func(c Change[T], r *sink.Record) error {
		if c.Op == OpDelete {
			return encodeDelete(c.Row, r)
		}
		return target.Encode(c.Row, r)
	})
	def.upsert = true
	def.rows = o.name
	if isTopic { // sinks share the rows of a topic as those of a table
		def.table = "topic " + topic.Topic
	}
	if def.sqlTable != "" {
		parts := relname.Split(def.sqlTable)
		def.table = strings.ToLower(parts[len(parts)-1])
	}
}
