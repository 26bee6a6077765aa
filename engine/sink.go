package engine

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/tridentd/tridentd/doctor"
	"github.com/tridentd/tridentd/emitter"
	"github.com/tridentd/tridentd/internal/base/probe"
	"github.com/tridentd/tridentd/internal/base/unexported"
	"github.com/tridentd/tridentd/internal/client/sinkport"
	"github.com/tridentd/tridentd/internal/format/hive"
	"github.com/tridentd/tridentd/internal/op/sinkorder"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/plan/sinktap"
	"github.com/tridentd/tridentd/sink"
	"github.com/tridentd/tridentd/txstate"
)

// Target is an external destination for a stream's values, such as a Kafka topic. It stores each batch atomically and
// exactly once.
//
// A target whose Open returns sink.AtLeastOnce(…) must declare that with a method AtLeastOnce() bool, which the command
// validate uses. If a target has a method Validate() error, its error makes the pipeline invalid. It must do no I/O.
type Target[T any] interface {
	// Describe returns a one-line description of the target and its record format, without addresses or secrets. It is
	// part of the plan text, which describes everything that determines the results.
	Describe() string
	// Encode converts a value to a record. It must be a pure function. An error makes the value a bad record. r is
	// empty on entry, except that Timestamp holds the value's event time if it has one. The memory that r refers to may
	// be reused after the call.
	Encode(v T, r *sink.Record) error
	// Open returns the sink for one run. It does no I/O.
	Open(pipeline, name string, env emitter.Env) (sink.Sink, error)
}

// To writes a stream's values to an external target. name identifies the sink in metrics and errors, and the target
// stores its progress under it, so a renamed sink starts with no progress.
//
// A pipeline with a sink durably records each batch's offset ranges before it sends any output, and commits batches one
// by one. The target therefore receives each batch's output exactly once, even after a crash.
func To[T any](s Stream[T], name string, target Target[T]) {
	def := sendTo(s, name, target, target.Encode)
	if typed, ok := target.(interface{ KeptTypes() any }); ok {
		if kept, differs := typed.KeptTypes().(Target[T]); differs {
			def.kept = kept
			def.encodeKept = func(box any, r *sink.Record) error { return kept.Encode(*box.(*T), r) }
		}
	}
}

// sendTo is To with an encoding of the caller's choice.
//
//go:noinline
func sendTo[T, R any](s Stream[T], name string, target Target[R], encodeValue func(T, *sink.Record) error) *sinkDef {
	encode := func(box any, r *sink.Record) error { return encodeValue(*box.(*T), r) }
	deletes := func() (isUpsertTarget bool, err error) {
		upserts, ok := target.(UpsertTarget[R])
		if ok {
			_, err = upserts.DeleteEncoder()
		}
		return ok, err
	}
	return anyStream{s.flow, s.n}.sendTo(name, target, deletes, s, probe.Func2(&encodeValue), encode)
}

// anyTarget is a Target of any type.
type anyTarget interface {
	Describe() string
	Open(pipeline, name string, env emitter.Env) (sink.Sink, error)
}

// sendTo implements the function with that name. typed is s as a Stream.
func (s anyStream) sendTo(
	name string, target anyTarget, deletes deleteCheck, typed any,
	function *probe.Function, encodeValue func(box any, r *sink.Record) error,
) *sinkDef {
	p := s.p
	p.checkName("sink", name)
	for _, d := range p.sinks {
		if d.plan.Name == name {
			p.errorf("two sinks are named %q", name)
		}
	}
	def := addSink(p, name, target)
	def.order = newSinkOrder(s.flow, target, deletes)
	def.trail = s.trail
	p.report.sink(name, s.trail)
	p.defineFlow(s.trail, "sink "+name, target.Describe()+" from "+describePaths(s.trail, typed))
	p.describe("sink %s: %s, from %s", name, def.plan.Describe, describePaths(s.trail, typed))
	step := "sink " + name
	p.watchAs("encoder", &step, function)
	s.attachBoxed(func(b *builder) push[any] {
		var buf *sink.Buffer
		var tapped *sinktap.Task // nil except in a test
		encodeValue := encodeValue
		b.begin = append(b.begin, func(rc *rec) {
			if plan.KeepsTypes(rc.tc.KeptDefaults, name) {
				encodeValue = def.encodeKept
			}
			buf = &sink.Buffer{} // the previous batch's buffer may not have been delivered yet
			rc.tc.Sinks[def.index] = buf
			task := sinktap.TaskID{Stage: rc.tc.Stage, Shard: rc.tc.Shard, Partition: rc.tc.Partition}
			tapped = p.tap.Begin(name, rc.tc.Batch.Txid, task)
		})
		keys := p.newOrderKeys(b, &def.order.Step)
		sorter := sinkorder.Sender{Exchange: def.order.exchange}
		var r sink.Record
		return func(rc *rec, box any) {
			r = sink.Record{Timestamp: sink.NoTimestamp, Headers: r.Headers[:0]}
			if rc.time != txstate.NoTime {
				r.Timestamp = rc.time / int64(time.Millisecond)
			}
			if !rc.try(b, step, func() error { return encodeValue(box, &r) }) {
				return
			}
			if tapped != nil {
				tapped.Add(&r, reflect.ValueOf(box).Elem().Interface())
			}
			r.Offset = rc.offset
			if rc.from != nil {
				r.Offset = rc.from.offset
			}
			if def.order.sorts(r.Key) {
				asRejected := func() plan.Rejected { return rc.withValue(plan.Rejected{Kind: plan.RejectBad, Step: step}) }
				if err := sorter.Send(rc.tc, keys.next(rc), &r, asRejected); err != nil {
					rc.fail(tooLarge(step, err))
				}
				return
			}
			if rc.tc.Refused != nil {
				if cause, refused := rc.tc.Refused(def.index, &r); refused {
					rc.bad(step, errors.New(cause))
					return
				}
			}
			buf.Add(r)
			if len(buf.Records)%16 == 0 {
				rc.tc.RelieveSink(def.index)
			}
		}
	})
	return def
}

// transactor is a target whose servers hold transactions for its sinks.
type transactor interface {
	Transactions(pipeline, name string) (sink.Transactions, error)
}

// sinkDef is a sink under construction.
type sinkDef struct {
	plan   *plan.Sink
	order  *sinkOrder
	trail  *trail // of its stream
	index  int    // in Plan.Sinks; known once the pipeline is compiled
	upsert bool   // it was added by UpsertTo
	// These are set only by UpsertTo. rows names the state that holds the sink's rows. table is the name of its SQL
	// table, if it has one, in lower case and without the schema.
	rows, table string
	// tableKey is plan.SinkTraits.TableKey.
	tableKey []string
	// sqlTable is plan.SinkTraits.Table.
	sqlTable string
	// isKeyedTopic says that it writes records with keys to Kafka.
	isKeyedTopic bool
	// indivisible says why slots cannot deliver its output; nil if they can.
	indivisible error
	// shadowed is the result of hive.Shadowed. It is nil unless the sink writes files.
	shadowed []string
	// kept replaces the target under plan.KeptTypes, and encodeKept its encoder. Both are nil if that makes no difference.
	kept       anyTarget
	encodeKept func(box any, r *sink.Record) error
}

// withKeptTypes returns a copy of a plan whose sinks open the targets that keep their types.
func (p *Pipeline) withKeptTypes(base *plan.Plan, kept []plan.KeptDefault) *plan.Plan {
	if len(kept) == 0 {
		return base
	}
	pl := new(*base)
	pl.Sinks = slices.Clone(base.Sinks)
	for _, def := range p.sinks {
		if plan.KeepsTypes(kept, def.plan.Name) {
			s := new(*def.plan)
			s.Open = func(env plan.Env) (sink.Sink, error) { return def.kept.Open(p.name, s.Name, env) }
			pl.Sinks[def.index] = s
		}
	}
	return pl
}

// sinkTraits describes how the sinks identify their rows.
func (p *Pipeline) sinkTraits() map[string]plan.SinkTraits {
	all := map[string]plan.SinkTraits{}
	for _, s := range p.sinks {
		traits := plan.SinkTraits{Rows: s.rows, KeyedByRecord: s.upsert, TableKey: s.tableKey, Table: s.sqlTable}
		shares := func(o *sinkDef) bool { return o != s && o.table == s.table }
		if s.table != "" && slices.ContainsFunc(p.sinks, shares) {
			traits.SharedRows = s.rows
		}
		if s.kept != nil {
			traits.Keepable = []plan.KeptDefault{{Sink: s.plan.Name, What: plan.KeptTypes}}
		}
		all[s.plan.Name] = traits
	}
	return all
}

// addSink adds a sink to the pipeline. The caller connects its input.
func addSink(p *Pipeline, name string, target anyTarget) *sinkDef {
	if v, ok := target.(interface{ Validate() error }); ok {
		if err := v.Validate(); err != nil {
			p.errorf("sink %s: %w", name, err)
		}
	}
	def := &sinkDef{plan: &plan.Sink{Name: name, Describe: target.Describe()}, tableKey: sinkport.TableKeyOf(target)}
	topic, _ := unexported.Of[sinkport.TopicTarget](target)
	def.isKeyedTopic = topic.HasKey
	_, def.sqlTable, _ = sinkport.SQLTableOf(target)
	open := func(name string, env plan.Env) (sink.Sink, error) {
		env.Upsert = def.upsert
		return target.Open(p.name, name, env)
	}
	def.plan.Open = func(env plan.Env) (sink.Sink, error) { return open(name, env) }
	def.indivisible = def.plan.Divide(target, open)
	p.ownOutput.Add(p.name, name, target)
	def.shadowed = hive.Shadowed(target)
	for _, column := range def.shadowed {
		p.report.warnings = append(p.report.warnings,
			hive.DescribeShadowed(name, column)+", so a run refuses the sink if it is new; "+hive.RemedyShadowed)
	}
	p.noteCodec("sink "+name, target)
	p.noteTarget("sink "+name, target)
	p.noteWriter("sink "+name, target, "")
	if ch, ok := target.(doctor.Checker); ok {
		def.plan.Check = func(ctx context.Context, env doctor.Env) []doctor.Finding {
			env.Upsert = def.upsert
			return ch.Check(ctx, env)
		}
	}
	if r, ok := target.(interface{ AtLeastOnce() bool }); ok {
		def.plan.AtLeastOnce = r.AtLeastOnce()
	}
	if tx, ok := target.(transactor); ok {
		def.plan.Transactions = func() (sink.Transactions, error) { return tx.Transactions(p.name, name) }
	}
	p.sinks = append(p.sinks, def)
	return def
}

// describePaths describes in one line the steps that lead to a stream. Without any, it names the stream's type.
func describePaths(t *trail, stream any) string {
	paths, _ := t.paths()
	var all []string
	for _, w := range paths {
		all = append(all, strings.Join(append([]string{w.Source}, w.Steps...), " > "))
	}
	if len(all) == 0 {
		return fmt.Sprintf("%T", stream)
	}
	return strings.Join(all, ", ")
}
