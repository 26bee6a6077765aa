package storesink_test

import (
	"context"
	"testing"
	"time"

	"github.com/tridentd/tridentd/emitter"
	"github.com/tridentd/tridentd/internal/test/testenv"
	"github.com/tridentd/tridentd/sink"
	"github.com/tridentd/tridentd/sink/sinktest"
	"github.com/tridentd/tridentd/sink/storesink"
)

// slowStore is a store that implements sinktest.Slow.
type slowStore struct {
	memory[sink.Record]
	perRow time.Duration
}

func (s *slowStore) SlowDown(perRow time.Duration) error {
	s.perRow = perRow
	return nil
}

func (s *slowStore) Open() (sink.Sink, error) {
	return storesink.New("slow", s).Open("p", "out", emitter.Env{})
}

func (s *slowStore) Write(ctx context.Context, b storesink.Batch[sink.Record]) error {
	const rowsPerSleep = 50 // a short sleep would take much longer than requested
	rows := 0
	for range b.Values {
		rows++
		if rows%rowsPerSleep == 0 {
			time.Sleep(rowsPerSleep * s.perRow)
		}
		if err := ctx.Err(); err != nil {
			return err
		}
	}
	return s.apply(b)
}

func TestConformanceOfASlowStore(t *testing.T) {
	t.Parallel()
	rows, perRow := 3000, 50*time.Microsecond
	if testenv.Full() {
		rows, perRow = 60_000, time.Millisecond
	}
	newStore := func(*testing.T) sinktest.Target { return new(slowStore) }
	sinktest.Run(t, newStore, sinktest.Backlog(rows, perRow), sinktest.LargeBatch(rows, perRow))
}
