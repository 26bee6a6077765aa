package workers

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"github.com/tridentd/tridentd/agg"
	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/emitter"
	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/sink"
	"github.com/tridentd/tridentd/window"
)

// bulky is a target whose records have a header of the given size.
type bulky struct {
	*parts
	bytes int
	wrap  func(sink.Sink) sink.Sink // may be nil
}

func (b bulky) Encode(v number, r *sink.Record) error {
	r.Headers = append(r.Headers, batch.Header{Key: "padding", Value: make([]byte, b.bytes)})
	return b.parts.Encode(v, r)
}

func (b bulky) Open(pipeline, name string, env emitter.Env) (sink.Sink, error) {
	s, err := b.parts.Open(pipeline, name, env)
	if b.wrap != nil {
		s = b.wrap(s)
	}
	return s, err
}

// copyLimited writes the numbers below count to the sink a, under the lowest memory limit.
func (s *site) copyLimited(count int64, to bulky, bySlots bool) error {
	opts := []engine.PipelineOption{onCluster, engine.WithMemoryLimit(engine.MinMemoryLimit)}
	if bySlots {
		opts = append(opts, engine.DeliveredBySlots("a"))
	}
	p, in := s.reading(count, opts)
	engine.To(in, "a", to)
	return s.start(p, engine.Options{UntilCaughtUp: true}).Wait()
}

func TestOutputThatCannotSpillIsPlannedWithFewerRecords(t *testing.T) {
	t.Parallel()
	const count, recordBytes = 120, 256 << 10 // one batch of 30 MiB
	for _, bySlots := range []bool{false, true} {
		out := &parts{keyed: true}
		if err := newSite(t).copyLimited(count, bulky{parts: out, bytes: recordBytes}, bySlots); err != nil {
			t.Fatalf("by slots %t: %v", bySlots, err)
		}
		out.check(t, count, func(int) bool { return bySlots })
	}
}

func TestRemedyForBatchTooLargeOnACluster(t *testing.T) {
	t.Parallel()
	const recordBytes = 9 << 20 // one record of each partition is too much
	s, out := newSite(t), bulky{parts: &parts{}, bytes: recordBytes}
	if err := s.copyLimited(partitions+1, out, false); batch.CodeOf(err) != batch.CodeBatchTooLarge {
		t.Fatalf("got %v", err)
	}
	p, in := s.reading(partitions+1, []engine.PipelineOption{onCluster, engine.WithMemoryLimit(8 * engine.MinMemoryLimit)})
	engine.To(in, "a", out)
	if err := s.catchUp(p); err != nil {
		t.Fatal(err)
	}
	out.check(t, partitions+1, func(int) bool { return false })
}

type expiringTable struct{ table }

func (expiringTable) Expires() bool { return true }

func TestALargeWindowExpiresInATableThatTakesNoStream(t *testing.T) {
	t.Parallel()
	const expiring, staying, keyBytes = 840, 360, 32 << 10 // 26 MiB expire
	s := newSite(t)
	p, in := s.reading(expiring+staying, []engine.PipelineOption{onCluster, engine.WithMemoryLimit(engine.MinMemoryLimit)})
	timed := in.EventTime(func(v number) time.Time { return time.Unix(int64(v.N), 0) }, 0)
	key := func(v number) string { return fmt.Sprintf("%-*d", keyBytes, v.N) }
	grouped := engine.GroupByWindow(timed, window.Tumbling(expiring*time.Second), key, "k", engine.Retention(0))
	engine.Aggregate(grouped, "totals", agg.Count[number]("n"), expiringTable{table{&s.totals}})
	if err := s.start(p, engine.Options{UntilCaughtUp: true}).Wait(); err != nil {
		t.Fatal(err)
	}
	if got := len(s.totals.Content()); got != staying {
		t.Errorf("the table has %d rows, want %d", got, staying)
	}
}

// greedy is a sink that needs all the room of a worker for a stream.
type greedy struct {
	sink.Sink
	used, refusals *atomic.Int64 // by all slots
}

func (g greedy) Streamer() sink.Streamer { return g }

func (g greedy) Prepare(ctx context.Context, out *sink.Output) error {
	const all = engine.MinMemoryLimit / 8 * 3
	if out.Stream == nil {
		return g.Sink.Prepare(ctx, out)
	}
	defer g.used.Add(-out.Stream.Room)
	if g.used.Add(out.Stream.Room) > all {
		return batch.NewError(batch.Permanent, batch.CodeUserError, "", errors.New("the slots have too much room"), "")
	}
	if out.Stream.Room < all {
		g.refusals.Add(1)
		return batch.NewError(batch.Permanent, batch.CodeBatchTooLarge, "", errors.New("too little room"), "")
	}
	return g.Sink.Prepare(ctx, out)
}

func TestSlotsShareTheRoomForStreams(t *testing.T) {
	t.Parallel()
	var used, refusals atomic.Int64
	out := bulky{&parts{keyed: true}, 4 << 20, func(s sink.Sink) sink.Sink { return greedy{s, &used, &refusals} }}
	if err := newSite(t).copyLimited(partitions, out, true); err != nil {
		t.Fatal(err)
	}
	out.check(t, partitions, func(int) bool { return true })
	if refusals.Load() == 0 {
		t.Error("no slot has started with a part of the room")
	}
}
