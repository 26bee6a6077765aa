package lifecycle

import (
	"testing"
	"time"
)

func TestStreamIsRetriedAfterAFailedLookup(t *testing.T) {
	now := time.Unix(0, 0)
	var m Sinks
	for _, want := range []time.Duration{2, 4, 8, 15, 15} {
		m, _ = m.Step(LookupFailed{Streams: []string{"orders"}, Detail: "bad", Now: now})
		if got := m.NextRetry().Sub(now); got != want*time.Second || !m.WaitsForLookup("orders") {
			t.Fatalf("paused for %s, want %d s", got, want)
		}
		now = m.NextRetry()
		m, _ = m.Step(Tick{Now: now})
		if m.IsPaused("orders") || m.Why("sink", "orders").Kind != LookupFails {
			t.Fatalf("the retry is not due, or has lost its cause: %v", m.Why("orders"))
		}
	}
	m, _ = m.Step(Committed{Txid: 1, Streams: []string{"orders"}})
	if cause := m.Why("orders"); cause.Kind != None {
		t.Errorf("after a commit: %v", cause)
	}
}

func TestCorrectionResumesABlockedStreamAtOnce(t *testing.T) {
	m, _ := Sinks{}.Step(LookupFailed{Streams: []string{"orders"}, Detail: "bad", Now: time.Unix(0, 0)})
	m, _ = m.Step(LookupsBlocked{"orders": "bad"})
	m, _ = m.Step(RetryLookups{})
	if !m.WaitsForLookup("orders") || !m.NextRetry().IsZero() {
		t.Fatal("a blocked stream is retried")
	}
	m, actions := m.Step(LookupsBlocked{})
	if len(actions) != 1 || m.IsPaused("orders") || m.Why("orders").Kind != None {
		t.Errorf("%v, %v", actions, m.Why("orders"))
	}
}
