package engine

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/tridentd/tridentd/codec"
	"github.com/tridentd/tridentd/doctor"
	"github.com/tridentd/tridentd/emitter"
	"github.com/tridentd/tridentd/internal/op/cdc"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/txstate"
)

// Stream is a stream of values of one type. Any number of operators may be attached to it, and each sees every value.
type Stream[T any] struct {
	p       *Pipeline
	n       *node[T]
	sources []*sourceDef
	root    *sourceDef // set where the stream is what a source decodes
	timed   bool       // its values have an event time
	trail   *trail
	at      []*int // parallelism limits of the tasks that the stream runs in; nil if there are none
}

// derive begins a stream behind s.
func derive[U, T any](s Stream[T]) Stream[U] {
	n := &node[U]{}
	return Stream[U]{p: s.p, n: n, sources: s.sources, timed: s.timed, trail: s.trail.behind(&n.step), at: s.at}
}

func (s Stream[T]) to(f func(b *builder) push[T]) { s.n.outs = append(s.n.outs, f) }

// SourceOption is a setting of one source.
type SourceOption func(*sourceDef)

// LoadFirst makes all other sources wait until this one has been read to the end that it has at the pipeline's first
// start. Use it to fill a table before the first lookup. If the run stops while loading, the next one resumes and reads
// up to the end at that time. Later runs do not wait.
func LoadFirst(s *sourceDef) { s.plan.LoadFirst = true }

// SkipTombstones drops the source's records that have a null value, and counts them as filtered. Without it such a
// record goes to the decoder, and most decoders report it as a bad record. To process tombstones, use codec.Nullable or
// codec.KeyValue instead.
func SkipTombstones(s *sourceDef) { s.skipTombstones = true }

// From returns the stream of a source's records. id identifies the source in the ledger, metrics and errors. It also
// separates the source's offsets from those of other sources that read the same data.
func From[T any](p *Pipeline, id string, src emitter.Source, dec codec.Decoder[T], opts ...SourceOption) Stream[T] {
	p.checkName("source", id)
	for _, s := range p.sources {
		if s.plan.ID == id {
			p.errorf("two sources are named %q", id)
		}
	}
	if err := dec.Err(); err != nil {
		p.errorf("source %s: %w", id, err)
	}
	p.noteCodec("source "+id, dec)
	src = expecting(src, dec)
	n := &node[T]{stepName: stepName{step: "decode"}}
	framing := emitter.Lines
	if dec.CSV() {
		framing = emitter.CSV
	}
	def := &sourceDef{desc: src.Describe(), decode: dec.Describe(), plan: &plan.Source{
		ID:      id,
		Fields:  fieldsOf(dec),
		Framing: framing,
		Open:    func(env plan.Env) (emitter.Emitter, error) { return src.Open(id, framing, env) },
	}}
	def.plan.NewTask = func() plan.Task {
		return &sourceTask[T]{chains: chains[T]{n: n}, dec: dec.New(), skipTombstones: def.skipTombstones}
	}
	if (def.readsChanges() || strings.HasPrefix(def.decode, "avro schema ")) && dec.Err() == nil {
		sample := dec.New()
		def.plan.Fields, def.transactions = fieldsOf(sample), transactionsOf(sample)
		if d, ok := sample.(changeDecoder); ok {
			def.changes = d.ChangeDecoder()
		}
	}
	if l, ok := src.(emitter.Listing); ok {
		def.inputs = l.Inputs()
	}
	if ms, ok := src.(MirroredSource); ok {
		def.plan.Mirror = func(env plan.Env) (txstate.Mirror, error) { return ms.Mirror(p.name, id, env) }
		def.plan.Mirrored = ms.Mirrored(p.name)
	}
	if es, ok := src.(ExportedSource); ok {
		def.plan.Exporter = func(env plan.Env, place string) (txstate.Mirror, error) {
			return es.Exporter(p.name, id, place, env)
		}
	}
	if ss, ok := src.(emitter.Surveyed); ok {
		def.plan.Survey = func(ctx context.Context, env plan.Env, q emitter.SurveyQuery) ([]emitter.Survey, error) {
			return ss.Survey(ctx, id, framing, env, q)
		}
	}
	if rs, ok := src.(emitter.Resending); ok {
		def.plan.Resend = rs.Resend
	}
	if ch, ok := src.(doctor.Checker); ok {
		def.plan.Check = ch.Check
	}
	if ch, ok := dec.(doctor.Checker); ok {
		def.plan.Check = doctor.Then(def.plan.Check, ch)
	}
	for _, o := range opts {
		o(def)
	}
	p.checkDistributed(def.plan)
	p.sources = append(p.sources, def)
	p.describe("source %s: %s, decode %s", id, def.desc, def.decode)
	if def.skipTombstones {
		p.describe("  tombstones are skipped")
	}
	if def.plan.LoadFirst {
		p.describe("  loaded before others begin")
	}
	return Stream[T]{p: p, n: n, sources: []*sourceDef{def}, root: def, trail: &trail{source: def}, at: []*int{&def.plan.Parallel}}
}

// TimeOption is a setting of a source's event time: [IdleAfter] or [FutureBound]. Its parameter is for this module's
// own use.
type TimeOption func(*plan.EventTime)

// IdleAfter sets how long, in batch time, a partition without data holds the watermark back. The default is a minute.
func IdleAfter(d time.Duration) TimeOption { return func(e *plan.EventTime) { e.Idle = d } }

// FutureBound sets how far an event time may be ahead of the batch timestamp. Values further ahead are rejected and go
// to the state _rejected. The default is an hour.
func FutureBound(d time.Duration) TimeOption { return func(e *plan.EventTime) { e.Future = d } }

// EventTime assigns each value of a source an event time, which determines its windows. The watermark is the largest
// event time seen, minus lateness. A window closes once the watermark has passed its end. Values that arrive later are
// rejected and go to the state _rejected. EventTime must directly follow [From].
//
// If the source feeds [Capture], only the events with a new row need a time. Those of a snapshot do not advance the
// watermark if the table has a History or a TTL in event time, or if the source also feeds [AggregateWindows], or a join or
// an [OverRows] with a retention.
func (s Stream[T]) EventTime(f func(T) time.Time, lateness time.Duration, opts ...TimeOption) Stream[T] {
	out := derive[T](s)
	out.timed = true
	switch {
	case s.root == nil:
		s.p.errorf("EventTime: it must directly follow From")
		return out
	case s.root.plan.Time != nil:
		s.p.errorf("source %s: EventTime is given twice", s.root.plan.ID)
		return out
	case lateness < 0:
		s.p.errorf("source %s: EventTime: negative lateness %s", s.root.plan.ID, lateness)
	}
	et := &plan.EventTime{Lateness: lateness}
	for _, o := range opts {
		o(et)
	}
	if et.Idle < 0 || et.Future < 0 {
		s.p.errorf("source %s: EventTime: negative bound", s.root.plan.ID)
	}
	s.root.plan.Time = et
	s.p.describe("  event time of %s: lateness %s, idle after %s, at most %s ahead", s.root.plan.ID, lateness, et.Idle, et.Future)
	const step = plan.EventTimeStep
	out.n.step = step
	s.to(func(b *builder) push[T] {
		next := out.n.build(b)
		var limit int64
		opOf, _ := s.root.changeOp.(func(T) codec.ChangeOp)
		b.begin = append(b.begin, func(rc *rec) { limit = rc.tc.FutureLimit() })
		return func(rc *rec, v T) {
			var t time.Time
			if !b.careful {
				t = f(v)
			} else if !rc.guard(step, func() { t = f(v) }) {
				return
			}
			var op codec.ChangeOp
			if opOf != nil && !rc.tc.Legacy.BasicChangeEvents {
				op = opOf(v)
			}
			ns := t.UnixNano()
			if y := t.Year(); y < 1678 || y > 2261 {
				if op == codec.OpDelete || op == codec.OpTombstone || op == codec.OpTruncate {
					rc.time = cdc.Nanos(rc.r.Timestamp)
					next(rc, v)
					return
				}
				rc.bad(step, fmt.Errorf("time %s lies outside the years 1678 to 2261", t.Format(time.RFC3339)))
				return
			}
			if ns > limit {
				rc.reject(plan.RejectFuture, step, rc.tc.FutureCause(ns))
				return
			}
			rc.time = ns
			if op != codec.OpSnapshot || !s.root.agesRows { // a snapshot is in no order of time
				rc.tc.EventTime = max(rc.tc.EventTime, ns)
			}
			next(rc, v)
		}
	})
	return out
}

// Merge returns the union of streams. Values of one source partition keep their order. Results of different partitions
// are combined in the order of source, topic and partition.
func Merge[T any](first Stream[T], others ...Stream[T]) Stream[T] {
	out := derive[T](first)
	forward := func(b *builder) push[T] { return out.n.build(b) }
	first.to(forward)
	for _, s := range others {
		if s.p != first.p {
			first.p.strange("Merge", s.p)
			continue
		}
		out.timed = out.timed && s.timed
		for _, d := range s.sources {
			if !slices.Contains(out.sources, d) {
				out.sources = append(slices.Clip(out.sources), d)
			}
		}
		out.at = append(slices.Clip(out.at), s.at...)
		s.to(forward)
		out.trail.from = append(out.trail.from, s.trail)
	}
	out.n.named(first.p, "merge", fmt.Sprintf(" of %d streams", len(others)+1))
	return out
}
