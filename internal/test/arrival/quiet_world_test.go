package arrival

import (
	"context"
	"encoding/json"
	"errors"
	"reflect"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/tridentd/tridentd/admin"
	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/codec"
	"github.com/tridentd/tridentd/emitter"
	"github.com/tridentd/tridentd/emitter/polled"
	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/sink"
	"github.com/tridentd/tridentd/sink/sinktest"
	"github.com/tridentd/tridentd/txstate"
)

// Most tests run in a synctest bubble, where time.Sleep takes no real time and ends when the pipeline has nothing to do.

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func expect[T any](t *testing.T, what string, got, want T) {
	t.Helper()
	if !reflect.DeepEqual(got, want) {
		t.Errorf("%s: got %v, want %v", what, got, want)
	}
}

type ping struct {
	Device string    `json:"device"`
	At     time.Time `json:"at"`
}

func deviceOf(p ping) string  { return p.Device }
func timeOf(p ping) time.Time { return p.At }

// topic is a polled.Log with two partitions.
type topic struct {
	mu         sync.Mutex
	partitions [2][]batch.Record
	fault      func() error
}

func (l *topic) send(partition int, device string, at time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()
	r := batch.Record{Offset: int64(len(l.partitions[partition])), Value: must(json.Marshal(ping{device, at}))}
	l.partitions[partition] = append(l.partitions[partition], r)
}

// fail makes each listing call fault, until it is called with nil.
func (l *topic) fail(fault func() error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.fault = fault
}

func refused() error { return errors.New("connection refused") }

func (l *topic) Partitions(context.Context) (all []polled.Partition, _ error) {
	l.mu.Lock()
	fault := l.fault
	l.mu.Unlock()
	if fault != nil {
		if err := fault(); err != nil {
			return nil, err
		}
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	for i, records := range l.partitions {
		all = append(all, polled.Partition{Number: int32(i), End: int64(len(records))})
	}
	return all, nil
}

func (l *topic) Read(_ context.Context, partition int32, start, end int64) ([]batch.Record, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Clone(l.partitions[partition][start:end]), nil
}

func (l *topic) stream(p *engine.Pipeline, name string) engine.Stream[ping] {
	return engine.From(p, name, polled.New(name, l), codec.JSON[ping]())
}

// alerts is a sink for the names of devices.
type alerts struct{ memory sinktest.Memory }

func (*alerts) Describe() string                                      { return "memory" }
func (a *alerts) Open(string, string, emitter.Env) (sink.Sink, error) { return a.memory.Open() }

func (*alerts) Encode(device string, r *sink.Record) error {
	r.Value = []byte(device)
	return nil
}

func (a *alerts) devices(t *testing.T) (all []string) {
	for _, r := range must(a.memory.Records(t.Context())) {
		all = append(all, string(r.Value))
	}
	slices.Sort(all)
	return all
}

const timeout = 5 * time.Minute

type keyed = engine.Keyed[string, time.Time, string]

func setDeadline(k *keyed, deadline time.Time) error {
	if previous, ok := k.Value(); ok {
		k.CancelTimer(previous)
	}
	k.Set(deadline)
	k.SetTimer(deadline)
	return nil
}

func reportSilence(k *keyed, _ time.Time) error {
	k.Emit(k.Key())
	k.Delete()
	return nil
}

// service runs a pipeline on one data directory.
type service struct {
	*engine.Handle
	t        *testing.T
	dir      string
	pipeline func() *engine.Pipeline
}

func newService(t *testing.T, pipeline func() *engine.Pipeline) *service {
	s := &service{t: t, dir: t.TempDir(), pipeline: pipeline}
	s.start()
	t.Cleanup(s.stop)
	return s
}

func (s *service) start() {
	s.Handle = must(engine.Start(s.t.Context(), s.pipeline(), engine.Options{DataDir: s.dir}))
}

func (s *service) stop() {
	s.Drain()
	if err := s.Wait(); err != nil {
		s.t.Error(err)
	}
}

func (s *service) entries() (all []txstate.Entry) {
	for e, err := range s.Entries(s.t.Context(), 1, 0) {
		all = append(all, must(e, err))
	}
	return all
}

// verify stops the service and replays its ledger.
func (s *service) verify() {
	s.t.Helper()
	s.stop()
	report, err := admin.Verify(s.t.Context(), admin.Target{Pipeline: s.pipeline(), DataDir: s.dir}, admin.VerifyOptions{})
	if err != nil || report.Batches == 0 {
		s.t.Errorf("replay: %+v, %v", report, err)
	}
}
