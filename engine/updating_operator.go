package engine

import (
	"encoding/binary"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/mem"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/op/updating"
	"github.com/tridentd/tridentd/internal/op/upsert"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/state"
	"github.com/tridentd/tridentd/txstate"
)

// This file connects streams to the operators that take changes. Package updating describes how retractions come about.

// producer is a point at which updating rows get their identities.
type producer struct {
	name      string
	id        int            // the index of its exchange, plus 1
	key       []state.Column // what an identity is made of
	windowed  bool           // its rows are those of windows
	followers []*retractor
}

func newProducer(e *plan.Exchange, index int, key []state.Column) *producer {
	return &producer{name: e.Name, id: index + 1, key: key}
}

// changed notifies the followers that the row with the given key has been replaced or deleted, and returns the row's
// identity. buf is the task's scratch space.
func (p *producer) changed(rc *rec, key []byte, buf *[]byte) identity {
	p.notify(rc, key, nil, buf)
	return identity{p.id, key}
}

// notify sends a delta about the row with the given key to each retractor that follows this producer. The delta has the
// format of updating.Retractor.
func (p *producer) notify(rc *rec, key, delta []byte, buf *[]byte) {
	if rc.tc.Out == nil { // the task computes rows for a reader
		return
	}
	for _, r := range p.followers {
		if !rc.copies(r) {
			continue
		}
		*buf = r.appendKey((*buf)[:0], identity{p.id, key})
		if err := rc.tc.Out[r.index].Add(*buf, delta); err != nil {
			rc.fail(tooLarge(p.name, err))
		}
	}
}

// unionOf returns the producers of a and b. Two of them have the same id if they start at the same state.
func unionOf(a, b []*producer) []*producer {
	all := slices.Concat(a, b)
	slices.SortStableFunc(all, func(x, y *producer) int { return strings.Compare(x.name, y.name) })
	return slices.CompactFunc(all, func(x, y *producer) bool { return x.id == y.id })
}

func tooLarge(step string, err error) error {
	return batch.NewError(batch.Permanent, batch.CodeBatchTooLarge, step, err, "lower the batch's MaxRecords")
}

// retractor is the exchange that stores the updating rows that an operator has received.
type retractor struct {
	index     int         // of the exchange
	producers []*producer // sorted by name
	of        *operator
	needed    string // why the operator must keep this copy; empty if it need not (see plan.Copy)
}

// appendKey appends the key under which an identity is stored. Unlike the producer's id, it does not change when other
// operators are added to the pipeline.
func (r *retractor) appendKey(dst []byte, id identity) []byte {
	position := slices.IndexFunc(r.producers, func(p *producer) bool { return p.id == id.Producer })
	var buf [64]byte
	return value.AppendKeyBytes(dst, append(binary.AppendUvarint(buf[:0], uint64(position)), id.Key...))
}

// operator is an operator with a name of its own, under construction.
type operator struct {
	p         *Pipeline
	name      string
	e         *plan.Exchange
	index     int        // of e
	retractor *retractor // nil if its input is append-only
	// retractionsFirst is true if the operator has no key, and receives all retractions of a batch before any insert.
	retractionsFirst bool
	upserts          bool   // it is an upsert.Operator
	obstacle         string // why its results cannot be read from its state; empty if they can
	dependsOnArrival bool   // see needsCopy
	readsBatches     bool   // a step before it may depend on more than the row
	windowKeyBytes   int    // the size of the window with which each of its keys begins

	// These describe its inputs.
	inputs  []*trail
	sources []*sourceDef
	trail   *trail
	timed   bool
}

// input is what an operator needs to know of a stream that it reads.
type input struct {
	p       *Pipeline
	sources []*sourceDef
	trail   *trail
	timed   bool
}

func inputOf[T any](s Stream[T]) input { return input{s.p, s.sources, s.trail, s.timed} }

// newOperator reserves the name and starts the declaration of an operator. The caller then calls retract if the
// operator takes retractions, and finally add.
func newOperator(name string, inputs ...input) *operator {
	p := inputs[0].p
	p.addState(name)
	if p.hasStage(name) || p.names[name] {
		p.errorf("two operators are named %q", name)
	}
	return uncheckedOperator(name, inputs...)
}

// uncheckedOperator is newOperator for a name that the caller has checked.
func uncheckedOperator(name string, inputs ...input) *operator {
	o := &operator{p: inputs[0].p, name: name, e: plan.NewExchange(name, nil), trail: &trail{}, timed: true}
	for _, in := range inputs {
		if in.p != o.p {
			o.p.reportForeignStream(name, in.p)
		}
		o.trail.from = append(o.trail.from, in.trail)
		o.inputs = append(o.inputs, in.trail)
		o.timed = o.timed && in.timed
		for _, s := range in.sources {
			if !slices.Contains(o.sources, s) {
				o.sources = append(o.sources, s)
			}
		}
	}
	return o
}

// retract puts a retractor in front of the operator if any of its rows can be retracted. rows describes what the
// operator receives. It is part of the schema, so that a change to it requires a rebuild.
func (o *operator) retract(producers []*producer, rows []state.Column) {
	if len(producers) == 0 {
		return
	}
	o.retractor = &retractor{index: len(o.p.exchanges), producers: producers, of: o}
	o.p.retractors = append(o.p.retractors, o.retractor)
	if !o.p.pure {
		o.keepCopy("the pipeline does not declare engine.PureFunctions")
	}
	described := make([]updating.Producer, len(producers))
	for i, p := range producers {
		p.followers = append(p.followers, o.retractor)
		o.e.Producers = append(o.e.Producers, p.name)
		described[i] = updating.Producer{Name: p.name, Key: p.key}
	}
	schema := updating.RetractorSchema(plan.RoleInputs.Of(o.name), rows, described)
	o.p.exchanges = append(o.p.exchanges,
		updating.NewRetractor(schema.Name, schema, o.retractor.index+1, o.retractionsFirst))
}

// add adds the operator's exchange to the pipeline. step describes what decides the contents of its states.
func (o *operator) add(step string) {
	o.index = len(o.p.exchanges)
	o.p.exchanges = append(o.p.exchanges, o.e)
	o.trail.step = &step
	o.p.describe("  %s: %s", o.name, step)
}

// defineStates adds the operator's states to the plan's definition. They belong to the states downstream: a migration
// rebuilds, renames and drops them together.
func (o *operator) defineStates() {
	var all []*plan.State
	if o.retractor != nil {
		all = append(all, o.p.exchanges[o.retractor.index].OwnState())
	}
	paths, _ := o.trail.paths()
	for _, s := range append(all, o.e.OwnState(), o.e.IndexState()) {
		if s != nil {
			d := plan.StateDefinition{Schema: state.Schema{Name: s.Schema.Name}, Paths: paths}
			o.p.lineages[len(o.p.defined)] = o.trail
			o.p.defined = append(o.p.defined, d)
			o.trail = &trail{from: []*trail{o.trail}, join: &s.Schema}
		}
	}
}

// rowsSchema returns the schema of the state in which the operator keeps its rows.
func (o *operator) rowsSchema(key, rows []state.Column) state.Schema {
	if o.retractor != nil {
		rows = append(slices.Clip(rows), updating.Column)
	}
	return state.Schema{Name: o.name, Kind: "opaque", Key: key, Values: rows}
}

// outputOf returns the stream after an operator, which has no event time.
func outputOf[R any](o *operator) Stream[R] {
	n := newNode[R](o.name)
	return Stream[R]{n: n, flow: o.outputAt(n)}
}

// outputAt is outputOf for a stream with the given node.
func (o *operator) outputAt(n *node) *flow {
	n.kind = "operator"
	o.trail.id = stepID{plan.VersionOfState, o.name}
	return &flow{p: o.p, sources: o.sources, trail: o.trail, at: []*int{&o.e.Parallel}}
}

// encoder appends the encoding of a value, or of a part of it. It calls the user's functions.
type encoder[T any] func(rc *rec, dst []byte, v T) ([]byte, error)

func keyEncoder[K comparable, T any](codec *value.Codec[K], key func(T) K) encoder[T] {
	return func(_ *rec, dst []byte, v T) ([]byte, error) { return codec.Encode(dst, key(v)) }
}

func wireEncoder[T any](wire *value.Wire[T]) encoder[T] {
	return func(_ *rec, dst []byte, v T) ([]byte, error) { return wire.Append(dst, &v) }
}

// sendChanges sends the rows of u to an operator: through its retractor if they have an identity, and otherwise as
// inserts. A row that cannot be encoded is a bad record.
func sendChanges[T any](u Updating[T], o *operator, key, row encoder[T]) {
	sendOld(u, o, key, row)
	attachExchange(u.s, o.index, func(b *builder) push[identified[T]] {
		var keyBuf, rowBuf, tracked, tagged, delta []byte
		return func(rc *rec, r identified[T]) {
			encoded := rc.try(b, o.name, func() (err error) {
				if keyBuf, err = key(rc, keyBuf[:0], r.Row); err == nil {
					rowBuf, err = row(rc, rowBuf[:0], r.Row)
				}
				return err
			})
			if !encoded {
				return
			}
			rc.tc.Keys.Row(o.index, keyBuf[o.windowKeyBytes:])
			copied := r.ID.Producer != 0 && rc.copies(o.retractor)
			tracked = tracked[:0]
			if copied {
				tracked = o.retractor.appendKey(tracked, r.ID)
			}
			if o.upserts {
				rowBuf, tagged = upsert.AppendIdentified(tagged[:0], tracked, rowBuf), rowBuf
			}
			var err error
			switch out := rc.tc.Out[o.index]; {
			case copied:
				delta = updating.AppendKeyed(delta[:0], keyBuf, rowBuf)
				err = rc.tc.Out[o.retractor.index].Add(tracked, delta)
			case r.ID.Producer != 0:
				delta = plan.Change{Row: rowBuf, Weight: 1}.Append(delta[:0])
				err = out.Add(keyBuf, delta)
			case o.retractionsFirst: // use the same key and shard as updating.NewRetractor does for inserts
				keyBuf, delta = value.AppendKeyBool(keyBuf[:0], true), plan.Change{Row: rowBuf}.Append(delta[:0])
				err = out.AddAt(out.Shards()-1, keyBuf, delta)
			default:
				delta = plan.Change{Row: rowBuf}.Append(delta[:0])
				err = rc.send(o.index, keyBuf, delta)
			}
			if err != nil {
				rc.fail(tooLarge(o.name, err))
			}
		}
	})
}

// operatorTask is the stage after an operator, in one shard.
type operatorTask struct {
	rowsTask
	// row handles the bytes that the operator emitted for a key. It returns an error if they are malformed.
	row func(t *operatorTask, key, b []byte) error

	identity, buf []byte // scratch space
}

// stageOf defines the stage after exchange e. Its tasks call row for each result of e, and row emits values to out.
func stageOf[R any](e *plan.Exchange, out Stream[R], row func(t *operatorTask, key, b []byte) error) {
	e.Next = func() plan.StageTask { return newOperatorTask(e, out.n, row) }
}

func newOperatorTask(e *plan.Exchange, out chainStart, row func(t *operatorTask, key, b []byte) error) plan.StageTask {
	return &operatorTask{rowsTask: rowsTask{chains: chains{n: out}, stage: e}, row: row}
}

// Row implements plan.StageTask.
func (t *operatorTask) Row(key, b []byte) error {
	t.rc.key = key
	if err := t.row(t, key, b); err != nil {
		return internalError(t.stage.Name, key, err)
	}
	return t.rc.err
}

// emitUntimed emits a result that has no event time.
func emitUntimed[R any](t *rowsTask, r R) { emitTimed(t, r, txstate.NoTime, false) }

// call runs a function of the user that makes the next row. If it panics, the row is rejected.
func (t *operatorTask) call(f func()) bool {
	t.rc.offset = t.sent
	ok := t.rc.guard(t.stage.Name, f)
	if !ok {
		t.sent++ // rejected rows are identified by their numbers
	}
	return ok
}

// decodeWire decodes a value that takes up all of b.
func decodeWire[T any](wire *value.Wire[T], b []byte) (v T, err error) {
	if b, err = wire.DecodeInto(b, &v); err == nil && len(b) > 0 {
		err = fmt.Errorf("%d bytes after a %T", len(b), v)
	}
	return v, err
}

// skipValues returns what follows the first n values of a row.
func skipValues(row []byte, n int) (_ []byte, err error) {
	for ; n > 0 && err == nil; n-- {
		_, row, err = value.ViewBinary(row)
	}
	return row, err
}

// storedColumns describes how value.Wire lays out a T, so that stored rows are never read as another type.
func storedColumns[T any](name string) []state.Column {
	return appendColumns(nil, name, reflect.TypeFor[T](), nil)
}

func appendColumns(dst []state.Column, name string, t reflect.Type, outer []reflect.Type) []state.Column {
	if mem.KindOf(t) != mem.None || slices.Contains(outer, t) {
		return append(dst, state.Column{Name: name, Type: scalarName(t)})
	}
	if value.IsProtoMessage(t) && !slices.ContainsFunc(append(outer, t), value.HasMarshaler) {
		return append(dst, state.Column{Name: name, Type: "protobuf"})
	}
	outer = append(outer, t)
	switch t.Kind() {
	case reflect.Struct:
		for f := range t.Fields() {
			if f.Tag.Get("trident") != "-" && (f.IsExported() || f.Anonymous) {
				dst = appendColumns(dst, name+"."+f.Name, f.Type, outer)
			}
		}
		return dst
	case reflect.Map:
		return appendColumns(appendColumns(dst, name+"{key}", t.Key(), outer), name+"{}", t.Elem(), outer)
	case reflect.Slice, reflect.Array:
		return appendColumns(dst, name+"[]", t.Elem(), outer)
	case reflect.Pointer:
		return appendColumns(dst, name, t.Elem(), outer)
	default:
		return append(dst, state.Column{Name: name, Type: "any"})
	}
}

// scalarName returns the column type of a Go type.
func scalarName(t reflect.Type) string {
	switch k := mem.KindOf(t); {
	case k.Signed() || k.Unsigned():
		return "int"
	case k.Float():
		return "float"
	case k == mem.Bool:
		return "bool"
	case k == mem.String:
		return "string"
	case k == mem.ByteSlice || k == mem.ByteArray:
		return "bytes"
	case k == mem.Time:
		return "timestamp"
	case k == mem.Decimal:
		return "decimal"
	}
	return "any"
}

// Expiry bounds how long an operator keeps what it has received: see [TTL] and [TTLByBatch].
type Expiry struct {
	after time.Duration
	clock plan.Clock
}

// TTL is an [Expiry] in event time, measured by the watermark. The operator's input must have event times.
func TTL(d time.Duration) Expiry { return Expiry{d, plan.ClockEvent} }

// TTLByBatch is an [Expiry] in processing time, measured by the batch timestamps.
func TTLByBatch(d time.Duration) Expiry { return Expiry{d, plan.ClockBatch} }

// rowsExpire is the reason that is reported when an operator needs a copy of its input because it has a TTL.
const rowsExpire = "its rows expire"

// expiry validates the optional TTL argument of an operator. It returns the zero Expiry if that is missing or invalid.
func (o *operator) expiry(given []Expiry) Expiry {
	switch {
	case len(given) == 0:
	case len(given) > 1:
		o.p.errorf("%s: %d TTLs are given; pass one at most", o.name, len(given))
	case given[0].after <= 0:
		o.p.errorf("%s: the TTL is %s; it must be positive", o.name, given[0].after)
	case given[0].clock == plan.ClockEvent && !o.timed:
		o.p.errorf("%s: its input has no event time; call EventTime on each source, or use TTLByBatch", o.name)
	default:
		o.p.report.dependsOnBatches(&o.name, expiresByBatch)
		o.needsCopy(rowsExpire)
		return given[0]
	}
	return Expiry{}
}

func (x Expiry) byEventTime() bool { return x.after > 0 && x.clock == plan.ClockEvent }

// timeOf returns the event time at which the current row's TTL starts, or 0 if the TTL does not use event time.
func (x Expiry) timeOf(rc *rec) int64 {
	if x.byEventTime() {
		return rc.time
	}
	return 0
}

// followWatermark gives the operator's state the watermark of its sources, if its rows expire in event time.
func (o *operator) followWatermark(x Expiry) {
	if x.byEventTime() {
		o.p.timed[o.e.OwnState()] = o.sources
	}
}

// text returns the suffix that an expiry adds to the description of a step.
func (x Expiry) text() string {
	if x.after == 0 {
		return ""
	}
	return ", " + plan.TTL{After: x.after, Clock: x.clock}.String()
}
