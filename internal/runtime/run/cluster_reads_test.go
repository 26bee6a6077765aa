package run

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"

	"github.com/tridentd/tridentd/batch"
)

// hasReader reports whether the pacer of a run knows of a reader. It must be called in a bubble.
func hasReader(t *testing.T, s *Supervisor) bool {
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	reads := make(chan struct{}, 1)
	go s.pacer.Relay(ctx, func(context.Context) { reads <- struct{}{} })
	synctest.Wait()
	return len(reads) > 0
}

func TestTheMasterAttendsToTheReadersOfAWorker(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := &membership{s: new(Supervisor)}
		if hasReader(t, m.s) {
			t.Fatal("a new run has a reader")
		}
		if _, err := m.report(t.Context(), reportRead); err != nil || !hasReader(t, m.s) {
			t.Errorf("the master has not noted the reader: %v", err)
		}
	})
}

func TestSourcesDoNotRestWhileTheirEndsAreFound(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := &Supervisor{health: newHealth(Sole)}
		refused := errors.New("refused")
		err := newFreshness(s).awaitSources(t.Context(), func(context.Context) (map[batch.Partition]int64, error) {
			if !hasReader(t, s) {
				t.Error("the pacer does not know of the reader yet")
			}
			return nil, refused
		})
		if !errors.Is(err, refused) {
			t.Errorf("got %v", err)
		}
	})
}
