package engine

import (
	"context"
	"fmt"
	"reflect"
	"time"

	"github.com/tridentd/tridentd/internal/base/probe"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/op/gotype"
	"github.com/tridentd/tridentd/internal/plan"
)

// Call asks an external service about the keys of each batch, and calls join with each value and the answer for its
// key. The answer is nil if the map that ask has returned lacks the key. It is Trident's stateQuery with batchRetrieve,
// or Flink's async I/O. The values keep their order and event times. All fields of T, K and V must be exported.
//
// The answers are recorded in the ledger under name, which also names the step. A restart, a replay and a rebuild use
// them instead of asking again. So ask, unlike other functions, need not be deterministic. It gets distinct keys, runs
// in several goroutines, and must return when ctx ends. A request can be sent twice, so effects belong in a sink.
//
// A request that times out or returns a [Transient] error is repeated, with the backoff and the limits of [Batching].
// [RefusedKeys] makes the values of some keys bad records. Any other error, or a panic, stops the pipeline under every
// bad-record policy, and nothing of the batch is recorded.
func Call[T any, K comparable, V, R any](
	s Stream[T], name string, key func(T) K, ask func(ctx context.Context, keys []K) (map[K]V, error),
	join func(v T, answer *V) R, options ...CallOption,
) Stream[R] {
	p := s.p
	out, e, index := rowsStage[R](p, "call", "")
	after(out.flow, s.flow)
	line := out.n.line - 1
	out.Name(name)
	p.watchKey(new("call "+name), probe.Func1(&key))
	p.watch(new("call "+name), probe.Func2(&join))
	if key == nil || ask == nil || join == nil {
		p.errorf("Call %s: a function is nil", name)
	}
	wire, err := value.WireOf[T]()
	if err != nil {
		p.errorf("Call %s: %w", name, err)
		return out
	}
	service, err := newService(ask)
	if err != nil {
		p.errorf("Call %s: %w", name, err)
		return out
	}
	call := &plan.Call{Name: name, Shape: service.shape, Ask: service.request}
	settings := settingsOfCall(options)
	p.addCall(call, out.flow, line, settings)
	p.noteSent(e, reflect.TypeFor[V]())
	p.noteOmissions(name, reflect.TypeFor[K](), gotype.Row)
	answers := "answers of " + name // no state can have this name
	e.Kind = &plan.Lookup{State: answers, Call: call}
	encodeKey := func(dst []byte, v T) ([]byte, error) { return service.keys.Encode(dst, key(v)) }
	e.KeyColumns = service.keys.Columns()
	sendToLookup(s, e, index, wire, encodeKey)
	e.Next = func() plan.StageTask {
		reader := &answerReader[K, V]{service: service, call: name, state: answers, shares: settings.sharesAnswers}
		values := &carriedSide[T]{wire: wire}
		t := &rowsTask{chains: chains{n: out.n}, stage: e, sides: []side{values}}
		t.take = func(t *rowsTask, key []byte, rows []row) error {
			answer, refusal, err := reader.read(key)
			if err != nil {
				return err
			}
			r := &rows[0] // a lookup takes each row as a separate group
			t.rc.from, t.rc.wire = r.from, r.wire
			var result R
			if refusal != nil {
				t.rc.bad(name, refusal)
			} else if t.rc.guard(name, func() { result = join(values.value, answer) }) {
				passOn(t, result, r)
			}
			t.rc.from, t.rc.wire = nil, nil
			return nil
		}
		return callTask[K, V]{t, reader}
	}
	return out
}

// CallOption is a setting of a [Call]. Changing one needs no migration.
type CallOption func(*callSettings)

type callSettings struct {
	size, concurrency int
	timeout           time.Duration
	sharesAnswers     bool
}

func settingsOfCall(options []CallOption) callSettings {
	s := callSettings{size: 100, concurrency: 8, timeout: 10 * time.Second}
	for _, apply := range options {
		apply(&s)
	}
	return s
}

// ShareAnswers lets the values with one key share the decoded answer of a [Call]. By default, each gets a copy, which is
// slow for large answers. No function may modify a shared answer. Each is checked after its last use, and one that has
// changed stops the pipeline before the batch commits.
//
// A [PartitionPersist] runs after that check, so its values must then have no pointers, slices or maps.
func ShareAnswers() CallOption { return func(s *callSettings) { s.sharesAnswers = true } }

// RequestSize limits the keys in one request of a [Call]. The default is 100.
func RequestSize(keys int) CallOption { return func(s *callSettings) { s.size = keys } }

// ConcurrentRequests limits how many requests of a [Call] are in flight, for all batches and all workers together. The
// default is 8.
func ConcurrentRequests(n int) CallOption { return func(s *callSettings) { s.concurrency = n } }

// RequestTimeout limits the duration of one request of a [Call]. After that time its context ends, its result is
// ignored, and it is repeated. A function that does not return then is abandoned: it continues in the background, and no
// longer counts towards [ConcurrentRequests]. The default is 10 seconds.
func RequestTimeout(d time.Duration) CallOption { return func(s *callSettings) { s.timeout = d } }

// callDef is a call and its place in the lineage of states.
type callDef struct {
	plan          *plan.Call
	trail         *trail
	stage         *int // see flow.at
	sharesAnswers bool
}

// addCall applies the settings of a call, and adds it to the definition. line is the index of its step in p.lines.
func (p *Pipeline) addCall(call *plan.Call, out *flow, line int, s callSettings) {
	if s.size <= 0 || s.concurrency <= 0 || s.timeout <= 0 {
		p.errorf("Call %s: RequestSize (%d), ConcurrentRequests (%d) and RequestTimeout (%s) must be positive",
			call.Name, s.size, s.concurrency, s.timeout)
	}
	if p.outer != nil {
		p.errorf("Call %s: a query has no batch that could record the answers; ask the service in a Map", call.Name)
	}
	call.RequestSize = s.size
	call.Concurrency = s.concurrency
	call.Timeout = s.timeout
	p.calls = append(p.calls, callDef{plan: call, trail: out.trail, stage: out.at[0], sharesAnswers: s.sharesAnswers})
	p.lines[line] += fmt.Sprintf(": request size %d, concurrency %d, timeout %s", s.size, s.concurrency, s.timeout)
	// With the shape in the text and in a flow, replays and other workers see an edit of the types as a changed plan.
	p.text[line] += ": types " + call.Shape
	p.flows = append(p.flows, plan.Flow{Name: "types of call " + call.Name, Text: call.Shape})
	p.report.dependsOnBatches(&call.Name, "the records of a key in one batch share one answer of the service")
}

// noteDependents gives each call the states and the steps that depend on it. trails has the lineage of each state.
func (p *Pipeline) noteDependents(trails map[string]*trail) {
	for _, c := range p.calls {
		follows := func(t *trail) bool {
			w := versionWalk{p: p, trails: trails, seen: map[visit]bool{}, found: map[string]plan.StepVersion{}}
			w.walk(t, false)
			return w.seen[visit{c.trail, false}] || w.seen[visit{c.trail, true}]
		}
		for i := range p.defined {
			if follows(p.lineages[i]) {
				c.plan.Dependents = append(c.plan.Dependents, p.defined[i].Schema.Name)
			}
		}
		for _, s := range p.rowSteps {
			if s.exchange.Rows() == nil && follows(s.trail) {
				c.plan.Steps = append(c.plan.Steps, s.exchange.Name)
			}
		}
	}
}
