package deployments

import (
	"fmt"
	"maps"
	"path/filepath"
	"runtime"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/codec"
	"github.com/tridentd/tridentd/emitter"
	"github.com/tridentd/tridentd/emitter/gen"
	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/engine/enginetest"
	"github.com/tridentd/tridentd/sink"
	"github.com/tridentd/tridentd/sink/sinktest"
)

const recordVariable = "TRIDENTD_RECORD_DEPLOYED"

// numbers is the stream of 1 to count.
func numbers(p *engine.Pipeline, count int64) engine.Stream[int64] {
	source := gen.New(gen.Config{Partitions: 1, Count: count, Make: func(_ *batch.Rand, _ int32, at int64, r *batch.Record) {
		r.Value = strconv.AppendInt(r.Value, at+1, 10)
	}})
	return engine.From(p, "in", source, codec.StdJSON[int64]())
}

func self(n int64) int64   { return n }
func parity(n int64) int64 { return n % 2 }

func accept(name string) engine.PipelineOption {
	return engine.WithMigration(engine.Migration{Name: name, Accept: true})
}

func rebuild(name string, states ...string) engine.PipelineOption {
	return engine.WithMigration(engine.Migration{Name: name, Rebuild: states})
}

// failure keeps the message with which a test would end.
type failure struct {
	testing.TB
	text string
}

func (f *failure) Fatal(args ...any) { f.Fatalf("%s", fmt.Sprint(args...)) }

func (f *failure) Fatalf(format string, args ...any) {
	f.text = fmt.Sprintf(format, args...)
	runtime.Goexit()
}

// verdict returns the failure of enginetest.Deployable, or "".
func verdict(t *testing.T, p *engine.Pipeline, file string) string {
	f := &failure{TB: t}
	var running sync.WaitGroup
	running.Go(func() { enginetest.Deployable(f, p, file) })
	running.Wait()
	return f.text
}

// site is a store, together with the file that describes its deployment.
type site struct {
	t         *testing.T
	dir, file string
}

func newSite(t *testing.T) *site {
	t.Setenv(recordVariable, "1")
	return &site{t: t, dir: t.TempDir(), file: filepath.Join(t.TempDir(), "testdata", "deployed.json")}
}

// refuses asserts that a start and enginetest.Deployable fail alike, with all the phrases. It returns the message.
func (s *site) refuses(p *engine.Pipeline, phrases ...string) string {
	s.t.Helper()
	predicted := verdict(s.t, p, s.file)
	err := engine.Run(s.t.Context(), p, engine.Options{DataDir: s.dir, UntilCaughtUp: true})
	if batch.CodeOf(err) != batch.CodePlanChanged {
		s.t.Fatalf("the start ends with %v; predicted: %s", err, predicted)
	}
	for _, want := range phrases {
		if !strings.Contains(err.Error(), want) || !strings.Contains(predicted, want) {
			s.t.Errorf("want %q in both\nstart: %v\npredicted: %s", want, err, predicted)
		}
	}
	return err.Error()
}

// deploy runs p to the end of its input, and calls the checks before it stops.
func (s *site) deploy(p *engine.Pipeline, checks ...check) {
	s.t.Helper()
	enginetest.Deployable(s.t, p, s.file)
	h := start(s.t, p, engine.Options{DataDir: s.dir})
	await(s.t, h, checks...)
	stop(s.t, h)
}

func start(t *testing.T, p *engine.Pipeline, o engine.Options) *engine.Handle {
	t.Helper()
	h, err := engine.Start(t.Context(), p, o)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { <-h.Done() })
	return h
}

func await(t *testing.T, h *engine.Handle, checks ...check) {
	t.Helper()
	if err := h.WaitCaughtUp(t.Context()); err != nil {
		t.Fatal(err)
	}
	for _, check := range checks {
		check(t, h)
	}
}

func stop(t *testing.T, h *engine.Handle) {
	t.Helper()
	h.Drain()
	if err := h.Wait(); err != nil {
		t.Fatal(err)
	}
}

type check func(*testing.T, *engine.Handle)

type rows = map[int64]int64

// holds checks the rows of a state by their text.
func holds[V any](state string, want map[int64]V) check {
	return func(t *testing.T, h *engine.Handle) {
		t.Helper()
		got, _, err := engine.ReadState[int64, V](t.Context(), h, state)
		if err != nil || !maps.EqualFunc(got, want, func(a, b V) bool { return fmt.Sprint(a) == fmt.Sprint(b) }) {
			t.Errorf("state %s: got %v, want %v; error %v", state, got, want, err)
		}
	}
}

// set is a sink whose records have a number as their key. A delete has no value.
type set struct{ sinktest.Memory }

func (*set) Describe() string                                        { return "memory" }
func (s *set) Open(string, string, emitter.Env) (sink.Sink, error)   { return s.Memory.Open() }
func (*set) DeleteEncoder() (func(int64, *sink.Record) error, error) { return encodeKey, nil }

func (*set) Encode(n int64, r *sink.Record) error {
	r.Value = []byte("present")
	return encodeKey(n, r)
}

func encodeKey(n int64, r *sink.Record) error {
	r.Key = strconv.AppendInt(nil, n, 10)
	return nil
}

func (s *set) expect(t *testing.T, numbers string) {
	t.Helper()
	records, err := s.Records(t.Context())
	got, want := map[string]bool{}, map[string]bool{}
	for _, r := range records {
		got[string(r.Key)] = true
		if r.Value == nil {
			delete(got, string(r.Key))
		}
	}
	for n := range strings.FieldsSeq(numbers) {
		want[n] = true
	}
	if err != nil || !maps.Equal(got, want) {
		t.Errorf("the sink has %v, want %s; error %v", got, numbers, err)
	}
}
