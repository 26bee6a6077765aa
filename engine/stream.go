package engine

import (
	"context"
	"fmt"
	"slices"

	"github.com/tridentd/tridentd/codec"
	"github.com/tridentd/tridentd/doctor"
	"github.com/tridentd/tridentd/emitter"
	"github.com/tridentd/tridentd/internal/base/posting"
	"github.com/tridentd/tridentd/internal/change/plantext"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/txstate"
)

// Stream is a stream of values of one type. Any number of operators may be attached to it, and each sees every value.
type Stream[T any] struct {
	_ [0]func() // streams cannot be compared
	*flow
	n *node
}

// flow is the part of a Stream that does not depend on its type. It has no methods, because the compiler would repeat
// them for each Stream type. See boxed.go. A Stream holds it by pointer, because copying it would take much of the code
// of every method. Only the function that creates a stream may change its flow.
type flow struct {
	p       *Pipeline
	sources []*sourceDef
	root    *sourceDef // the source, if the stream comes directly from From; otherwise nil
	// ofRecords is the source if each value comes from one of its records, by steps that only map and filter.
	ofRecords *sourceDef
	timed     bool // its values have an event time
	trail     *trail
	at        []*int // parallelism limits of the tasks that the stream runs in; nil if there are none
}

// derive returns a new stream downstream of s, which runs in the same tasks.
func derive[U, T any](s Stream[T]) Stream[U] {
	out := anyStream{s.flow, s.n}.deriveAt(newNode[U](""))
	return Stream[U]{flow: out.flow, n: out.n}
}

// SourceOption is a setting of one source.
type SourceOption func(*sourceDef)

// SkipTombstones drops the source's records that have a null value, and counts them as filtered. Without it such a
// record goes to the decoder, and most decoders report it as a bad record. To process tombstones, use codec.Nullable or
// codec.KeyValue instead.
func SkipTombstones(s *sourceDef) { s.skipTombstones = true }

// From returns the stream of a source's records. id identifies the source in the ledger, metrics and errors. It also
// separates the source's offsets from those of other sources that read the same data.
func From[T any](p *Pipeline, id string, src emitter.Source, dec codec.Decoder[T], opts ...SourceOption) Stream[T] {
	n := newNode[T]("decode")
	newTask := func() *sourceTask { return newSourceTask(dec.New()) }
	return Stream[T]{flow: p.addSource(id, src, dec, newTask, n, opts), n: n}
}

// anyDecoder is a codec.Decoder of any type.
type anyDecoder interface {
	Describe() string
	CSV() bool
	Err() error
}

// addSource implements From. The source's values go to n.
func (p *Pipeline) addSource(
	id string, src emitter.Source, dec anyDecoder, newTask func() *sourceTask, n *node, opts []SourceOption,
) *flow {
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
	def.format = plantext.ParseTraits(def.decode)
	def.plan.Partitioned = isPartitioned(src, dec)
	if rows, ok := any(dec).(fileRows); ok {
		def.plan.OptionalColumns = rows.OptionalColumns()
	}
	def.plan.NewTask = func() plan.Task {
		t := newTask()
		t.n = n
		t.skipTombstones = def.skipTombstones
		return t
	}
	if (def.format.Debezium || def.format.Avro) && dec.Err() == nil {
		sample := newTask().dec
		def.plan.Fields, def.transactions = fieldsOf(sample), transactionsOf(sample)
		if d, ok := sample.(changeDecoder); ok {
			def.changes = d.ChangeDecoder()
		}
	}
	if l, ok := src.(emitter.Listing); ok {
		def.inputs = l.Inputs()
		def.loadsIfLookedUp = true // topics and files have an end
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
	def.plan.Posted = posting.SettingsOf(src)
	if f, ok := src.(emitter.Finite); ok {
		def.plan.IsFinite = f.IsFinite()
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
	p.decodes(id, n.of.Type)
	p.describe("source %s: %s, decode %s", id, def.desc, def.decode)
	if def.skipTombstones {
		p.describe("  tombstones are skipped")
	}
	if def.plan.LoadFirst {
		p.describe("  loaded before others begin")
	}
	return &flow{
		p: p, sources: []*sourceDef{def}, root: def, ofRecords: def, trail: &trail{source: def}, at: []*int{&def.plan.Parallel},
	}
}

// Merge returns the union of streams. Each key of a later operator or sink gets the values of one source partition in the
// order of their offsets, even if only some have passed through a [Call], a lookup or an updater. Values of one record
// are in the order in which their branches were declared. Within a batch, partitions are ordered by source, topic and
// number.
func Merge[T any](first Stream[T], others ...Stream[T]) Stream[T] {
	rest := make([]anyStream, len(others))
	for i, s := range others {
		rest[i] = anyStream{s.flow, s.n}
	}
	out := merge(anyStream{first.flow, first.n}, rest)
	return Stream[T]{flow: out.flow, n: out.n}
}

func merge(first anyStream, others []anyStream) anyStream {
	out := first.derive()
	out.trail.passesAll = true
	first.attach(builtConsumer(out.n.build))
	for _, s := range others {
		if s.p != first.p {
			first.p.reportForeignStream("Merge", s.p)
			continue
		}
		out.timed = out.timed && s.timed
		for _, d := range s.sources {
			if !slices.Contains(out.sources, d) {
				out.sources = append(slices.Clip(out.sources), d)
			}
		}
		out.at = append(slices.Clip(out.at), s.at...)
		s.attach(builtConsumer(out.n.build))
		out.trail.from = append(out.trail.from, s.trail)
	}
	out.n.named(first.p, "merge", fmt.Sprintf(" of %d streams", len(others)+1))
	return out
}
