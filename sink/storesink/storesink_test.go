package storesink_test

import (
	"context"
	"errors"
	"fmt"
	"math"
	"reflect"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/emitter"
	"github.com/tridentd/tridentd/sink"
	"github.com/tridentd/tridentd/sink/sinktest"
	"github.com/tridentd/tridentd/sink/storesink"
)

var (
	errChanged = errors.New("the progress has changed")
	errLost    = errors.New("the connection was lost")
)

// memory is the store of one sink.
type memory[T any] struct {
	onWrite func(storesink.Batch[T]) error // if set, it is called in place of apply

	mu       sync.Mutex
	progress string
	values   []T
}

func (m *memory[T]) Progress(ctx context.Context, _ string) (string, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.progress, ctx.Err()
}

func (m *memory[T]) Write(_ context.Context, b storesink.Batch[T]) error {
	if m.onWrite != nil {
		return m.onWrite(b)
	}
	return m.apply(b)
}

func (m *memory[T]) apply(b storesink.Batch[T]) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.progress != b.Previous {
		return errChanged
	}
	values := m.values
	for v, err := range b.Values {
		if err != nil {
			return err
		}
		values = append(values, v)
	}
	m.values = values
	m.progress = b.Progress
	return nil
}

// once replaces only the next write.
func (m *memory[T]) once(write func(storesink.Batch[T]) error) {
	m.onWrite = func(b storesink.Batch[T]) error {
		m.onWrite = nil
		return write(b)
	}
}

// afterClaim replaces the write of the next run's first batch.
func (m *memory[T]) afterClaim(write func(storesink.Batch[T]) error) {
	m.once(func(b storesink.Batch[T]) error {
		m.once(write)
		return m.apply(b)
	})
}

func (m *memory[T]) Open() (sink.Sink, error) {
	return storesink.New("memory", m).Open("p", "out", emitter.Env{})
}

func (m *memory[T]) Records(context.Context) ([]T, error) { return m.values, nil }

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func stopsWith(t *testing.T, err error, code batch.Code, text string) {
	t.Helper()
	if batch.KindOf(err) != batch.Permanent || batch.CodeOf(err) != code || !strings.Contains(err.Error(), text) {
		t.Fatalf("got %v, want a permanent error %s with %q", err, code, text)
	}
}

func holds[T comparable](t *testing.T, m *memory[T], want ...T) {
	t.Helper()
	if !slices.Equal(m.values, want) {
		t.Fatalf("the store has %v, want %v", m.values, want)
	}
}

func claim(t *testing.T, k sink.Sink, epoch batch.Epoch, want batch.Txid) {
	t.Helper()
	p, err := k.Claim(t.Context(), epoch)
	if err != nil || p.Txid != want {
		t.Fatalf("the claim returns %+v, %v, want txid %d", p, err, want)
	}
}

func opened[T any](t *testing.T, m *memory[T]) sink.Sink {
	t.Helper()
	k, err := m.Open()
	check(t, err)
	return k
}

func output[T any](t *testing.T, values ...T) *sink.Output {
	t.Helper()
	records := make([]sink.Record, len(values))
	for i, v := range values {
		check(t, storesink.New("memory", new(memory[T])).Encode(v, &records[i]))
	}
	return &sink.Output{Txid: 1, Epoch: 1, Chain: math.MaxUint64, Parts: []sink.Part{{Records: records}}}
}

// prepared returns a sink of epoch 1 that has prepared txid 1, and its store.
func prepared[T any](t *testing.T, values ...T) (sink.Sink, *memory[T]) {
	t.Helper()
	m := new(memory[T])
	k := opened(t, m)
	claim(t, k, 1, 0)
	check(t, k.Prepare(t.Context(), output(t, values...)))
	return k, m
}

func TestConformance(t *testing.T) {
	sinktest.Run(t, func(*testing.T) sinktest.Target { return new(memory[sink.Record]) })
}

func TestConformanceIfEveryResponseIsLost(t *testing.T) {
	sinktest.Run(t, func(*testing.T) sinktest.Target {
		m := new(memory[sink.Record])
		m.onWrite = func(b storesink.Batch[sink.Record]) error {
			m.apply(b)
			return errLost
		}
		return m
	})
}

func TestClaimResolvesAWriteThatCouldNotBeReadBack(t *testing.T) {
	k, m := prepared(t, "a")
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	m.once(func(b storesink.Batch[string]) error {
		cancel()
		return errors.Join(m.apply(b), errLost)
	})
	if err := k.Commit(ctx); !errors.Is(err, errLost) {
		t.Fatalf("got %v, want the store's error", err)
	}
	claim(t, k, 1, 1)
	holds(t, m, "a")
}

func TestClaimFencesADelayedWriteOfTheSameEpoch(t *testing.T) {
	k, m := prepared(t, "a")
	var delayed storesink.Batch[string]
	m.once(func(b storesink.Batch[string]) error {
		delayed = b
		return errLost
	})
	if err := k.Commit(t.Context()); !errors.Is(err, errLost) {
		t.Fatalf("got %v, want the store's error", err)
	}
	claim(t, k, 1, 0)
	if err := m.apply(delayed); !errors.Is(err, errChanged) {
		t.Fatalf("the delayed write returns %v", err)
	}
}

func TestClaimSeesACommitThatOvertakesIt(t *testing.T) {
	old, m := prepared(t, "a")
	m.once(func(b storesink.Batch[string]) error {
		check(t, old.Commit(t.Context()))
		return m.apply(b)
	})
	claim(t, opened(t, m), 2, 1)
	stopsWith(t, old.Forget(t.Context()), batch.CodeDeposed, "epoch 2")
	holds(t, m, "a")
}

func TestValuesArriveUnchanged(t *testing.T) {
	type rich struct {
		Secret string `json:"-"`
		Rate   float64
		At     time.Time
		Fees   map[string]*int64
	}
	fee := int64(math.MaxInt64)
	want := []rich{{"\xff", math.Inf(1), time.Unix(1, 2).UTC(), map[string]*int64{"a": &fee, "b": nil}}, {}}
	k, m := prepared(t, want...)
	check(t, k.Commit(t.Context()))
	if !reflect.DeepEqual(m.values, want) {
		t.Errorf("got %v, want %v", m.values, want)
	}
}

func TestStoredFormats(t *testing.T) {
	m := &memory[string]{progress: `{"txid":7,"epoch":2,"chain":18446744073709551615,"write":"A"}`}
	p, err := opened(t, m).Progress(t.Context())
	if want := (sink.Progress{Txid: 7, Epoch: 2, Chain: math.MaxUint64}); err != nil || p != want {
		t.Errorf("got %+v, %v, want %+v", p, err, want)
	}
	record := output(t, result{"a", 3}).Parts[0].Records[0]
	if got, want := fmt.Sprintf("% x", record.Value), "0a 02 07 01 61 03 06"; got != want {
		t.Errorf("the digested bytes are %s, want %s", got, want)
	}
	described := storesink.New("memory", new(memory[result])).Describe()
	if want := "memory, values of shape f995ff5b641a1134"; described != want {
		t.Errorf("the plan text has %q, want %q", described, want)
	}
}

func TestInvalidTargets(t *testing.T) {
	_, err := storesink.New[string]("none", nil).Open("p", "out", emitter.Env{})
	stopsWith(t, err, batch.CodeConfiguration, "missing")
	_, err = storesink.NewState("none", nil).Open("p", sinktest.TableSchema(), emitter.Env{})
	stopsWith(t, err, batch.CodeConfiguration, "missing")
	_, err = new(memory[struct{ ID, cents int }]).Open()
	stopsWith(t, err, batch.CodeConfiguration, "cents")
}

func TestRowsOfAPipelineFileThatDoNotFitTheStore(t *testing.T) {
	typed, _ := prepared[result](t)
	stopsWith(t, typed.Prepare(t.Context(), output(t, `{"ID":"a"}`)), batch.CodeBadRecord, "sink.Record")
	texts, _ := prepared(t, "")
	stopsWith(t, texts.Prepare(t.Context(), output(t, sink.Record{Key: []byte("k")})), batch.CodeBadRecord, "deletes")
}

func TestStoreThatAltersTheProgress(t *testing.T) {
	for name, c := range map[string]struct {
		alter func(string) string
		code  batch.Code
	}{
		"dropped":     {func(string) string { return "" }, batch.CodeUserError},
		"reformatted": {strings.NewReplacer(":", ": ").Replace, batch.CodeUserError},
		"truncated":   {func(p string) string { return p[:32] }, batch.CodeSinkDiffers},
	} {
		t.Run(name, func(t *testing.T) {
			m := new(memory[string])
			m.once(func(b storesink.Batch[string]) error {
				b.Progress = c.alter(b.Progress)
				return m.apply(b)
			})
			_, err := opened(t, m).Claim(t.Context(), 1)
			stopsWith(t, err, c.code, "the progress")
		})
	}
}

func TestStoreThatBreaksTheContract(t *testing.T) {
	for want, write := range map[string]func(storesink.Batch[string]) error{
		"panic: bug":      func(storesink.Batch[string]) error { panic("bug") },
		"without reading": func(storesink.Batch[string]) error { return nil },
		"ignored an error": func(b storesink.Batch[string]) error {
			for v := range b.Values {
				t.Logf("the store gets %q", v)
			}
			t.Error("the store has reached its commit")
			return nil
		},
	} {
		k, m := prepared[string](t)
		var diskErr error
		stream := sink.NewStream(func(func(sink.Part) bool) error { return diskErr })
		check(t, k.Prepare(t.Context(), &sink.Output{Txid: 1, Stream: stream}))
		diskErr = errors.New("the disk has failed")
		m.once(write)
		stopsWith(t, k.Commit(t.Context()), batch.CodeUserError, want)
	}
}
