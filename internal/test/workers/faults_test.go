package workers

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/tridentd/tridentd/agg"
	"github.com/tridentd/tridentd/codec"
	"github.com/tridentd/tridentd/emitter"
	"github.com/tridentd/tridentd/emitter/kafka"
	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/internal/operate/backend"
	"github.com/tridentd/tridentd/internal/server"
	"github.com/tridentd/tridentd/txstate"
	"github.com/tridentd/tridentd/txstate/kafkajournal"
)

func (s *site) journal() kafkajournal.Place {
	return kafkajournal.New(kafka.Config{Brokers: s.brokers, Timeout: time.Minute}).Lease(time.Minute)
}

// counting counts the numbers below count by a key.
func (s *site) counting(count int64, key func(number) int, opts ...engine.PipelineOption) *engine.Pipeline {
	p := engine.New("numbers", append(opts, engine.WithLedger(engine.Ledger{In: s.journal()}))...)
	in := engine.From(p, "in", numbers(count, 0), codec.JSON[number]())
	engine.Aggregate(engine.GroupBy(in, key, "g"), "totals", agg.Count[number]("n"))
	return p
}

func (s *site) await(what string, ok func() bool) {
	s.t.Helper()
	for deadline := time.Now().Add(3 * time.Minute); !ok(); time.Sleep(50 * time.Millisecond) {
		if time.Now().After(deadline) {
			s.t.Fatalf("still waiting for %s", what)
		}
	}
}

func TestWorkerThatHangsLosesItsSlotsAndFailsItsLivenessProbe(t *testing.T) {
	t.Parallel()
	const count = 21
	s := newSite(t)
	var entered atomic.Bool
	blocked := make(chan struct{})
	release := sync.OnceFunc(func() { close(blocked) })
	defer release()
	start := func(before func()) *engine.Handle {
		key := func(v number) int {
			before()
			return v.N % groups
		}
		return s.start(s.counting(count, key, engine.WithCluster(engine.Cluster{Slots: 1}),
			engine.WithBatching(engine.Batching{Timeout: 2 * time.Second})), engine.Options{})
	}
	stuck := start(func() {
		entered.Store(true)
		<-blocked
	})
	api, closeAPI, err := backend.NewHandler(stuck, server.Config{})
	if err != nil {
		t.Fatal(err)
	}
	defer closeAPI()
	alive := func() bool {
		answer, probe := httptest.NewRecorder(), httptest.NewRequestWithContext(t.Context(), http.MethodGet, "http://localhost/healthz", nil)
		probe.RemoteAddr = "127.0.0.1:1"
		api.ServeHTTP(answer, probe)
		return answer.Code == http.StatusOK
	}
	if !alive() {
		t.Fatal("a worker that has just started fails its liveness probe")
	}
	s.await("the call of the function", entered.Load)

	s.awaitTotals(start(func() {}), count)
	if reasons := strings.Join(stuck.Status().Reasons, "; "); alive() || !strings.Contains(reasons, "has not returned") {
		t.Errorf("alive: %t; reasons: %s", alive(), reasons)
	}
	release()
	s.await("the recovery", alive)
}

func TestLedgerTopicDropsTheRowsThatMoveToTheSlots(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	key := func(v number) int { return v.N * 2_654_435_761_123 } // so that the rows do not compress
	if err := s.start(s.counting(15_000, key), engine.Options{UntilCaughtUp: true}).Wait(); err != nil {
		t.Fatal(err)
	}
	j, err := s.journal().Open("numbers", emitter.Env{})
	if err != nil {
		t.Fatal(err)
	}
	defer j.Close(t.Context())
	size := func() (bytes int64) {
		err := j.Read(t.Context(), func(v txstate.JournalView) error {
			bytes = v.Head().ImageBytes + v.Head().End.Offset - v.Head().Image
			return nil
		})
		if err != nil {
			t.Fatal(err)
		}
		return bytes
	}
	whole := size()
	h := s.start(s.counting(15_000, key, engine.WithCluster(engine.Cluster{Slots: 1})), engine.Options{})
	s.await("a journal without the rows", func() bool { return size() < whole/10 })
	if rows, _, err := engine.ReadState[int, total](t.Context(), h, "totals"); len(rows) != 15_000 {
		t.Errorf("%d rows, error %v", len(rows), err)
	}
}
