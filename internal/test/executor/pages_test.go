package executor

import (
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/tridentd/tridentd/agg"
	"github.com/tridentd/tridentd/codec"
	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/internal/base/aggcell"
	"github.com/tridentd/tridentd/internal/base/index"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/runtime/exec"
	"github.com/tridentd/tridentd/internal/runtime/query"
	"github.com/tridentd/tridentd/state"
	"github.com/tridentd/tridentd/txstate"
)

const joinedWithin = 3 * time.Second

// joinedEvents counts the results of a left join of the events with an even N and those with an odd one.
func (w *world) joinedEvents() *engine.Pipeline {
	p := engine.New("test", engine.WithBatching(w.batch))
	events := engine.From(p, "events", w.events, codec.JSON[event]()).
		EventTime(func(e event) time.Time { return e.At }, 0, engine.IdleAfter(time.Hour))
	side := func(n int64) engine.Stream[event] { return events.Filter(func(e event) bool { return e.N%2 == n }) }
	user := func(e event) string { return e.User }
	joined := engine.LeftJoin(side(0), side(1), joinedWithin, user, user, resultOf).Name("pairs")
	engine.Aggregate(engine.GroupBy(joined, func(s string) string { return s }, "result"), "results", agg.Count[string]("n"))
	return p
}

func resultOf(a event, b *event) string {
	if b == nil {
		return fmt.Sprint(a.N)
	}
	return fmt.Sprint(a.N, b.N)
}

// joinOf is joinedEvents by nested loops. It also counts the unmatched events that still wait.
func joinOf(events []event) (results map[string]int64, waiting int64) {
	results = map[string]int64{}
	watermark := events[len(events)-1].At
	for _, a := range events {
		if a.N%2 != 0 {
			continue
		}
		matched := false
		for _, b := range events {
			if b.N%2 == 1 && a.User == b.User && a.At.Sub(b.At).Abs() <= joinedWithin {
				results[resultOf(a, &b)], matched = 1, true
			}
		}
		switch {
		case matched:
		case a.At.Add(joinedWithin).Before(watermark):
			results[resultOf(a, nil)] = 1
		default:
			waiting++
		}
	}
	return results, waiting
}

// Large batches write pages. Small ones take keys out of those, and extend the tails.
func TestPagesChangeNoResult(t *testing.T) {
	w := newWorld(t)
	w.build, w.shards = w.joinedEvents, 2
	fs, rng := vfs.NewMem(), rand.New(rand.NewPCG(3, 4))
	var events []event
	at := -time.Hour
	for i, phase := range []struct {
		events, batch int
		step          time.Duration
		hot           bool // one key gets so many rows that they move into the index
	}{
		{400, 50, 20 * time.Millisecond, false},
		{210, 3, time.Millisecond, false}, // few rows expire
		{300, 60, 30 * time.Millisecond, false},
		{20, 2, time.Second, false},
		{200, 20, 20 * time.Millisecond, true},
	} {
		for range phase.events {
			at += phase.step
			e := event{User: fmt.Sprint("u", rng.IntN(150)), N: int64(len(events)), At: clock0.Add(at)}
			if phase.hot {
				e.User = strings.Repeat("hot", 100)
				e.N *= 2
				if len(events)%50 == 0 {
					e.N++
				}
			}
			events = append(events, e)
			w.events.add(0, record(e.User, e.N, at))
		}
		w.batch.MaxRecords = int64(phase.batch)
		p, err := w.start(fs)
		if err == nil {
			err = p.finish()
		}
		if err != nil {
			t.Fatal(err)
		}
		results, pages, nodes := w.joinState(fs)
		want, waiting := joinOf(events)
		if !maps.Equal(results, want) || pages == 0 || (nodes > 0) != phase.hot {
			t.Fatalf("phase %d: %d results, want %d; %d rows of pages, %d nodes", i, len(results), len(want), pages, nodes)
		}
		err = w.driven(fs, nil, func(ctx context.Context, x *exec.Executor) error {
			open, err := x.StillOpen(ctx)
			var count int64
			for _, o := range open {
				count += o.Count
			}
			if count != waiting {
				t.Errorf("phase %d: %+v is open, want %d unmatched rows", i, open, waiting)
			}
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	live, replayed := w.outcomeOf(fs), vfs.NewMem()
	if err := w.drive(replayed, live.entries, 3, nil); err != nil {
		t.Fatal(err)
	}
	last := func(o *outcome) txstate.Entry { return o.entries[len(o.entries)-1] }
	if again := w.outcomeOf(replayed); again.digest != live.digest || last(again).Chain != last(live).Chain {
		t.Error("a replay differs")
	}
}

// joinState returns the counts of joinedEvents, and the number of rows that belong to pages, and those of the index.
func (w *world) joinState(fs vfs.FS) (results map[string]int64, pages, nodes int) {
	db, err := w.open(fs)
	if err != nil {
		w.t.Fatal(err)
	}
	defer db.Close()
	snap, err := db.Snapshot()
	if err != nil {
		w.t.Fatal(err)
	}
	defer snap.Close()
	results = map[string]int64{}
	defer func() {
		schema, _ := query.Schema(snap, "pairs.join")
		if err := query.CheckListable(w.t.Context(), snap, schema); (err != nil) != (nodes > 0) {
			w.t.Errorf("with %d rows of the index, a query gets: %v", nodes, err)
		}
	}()
	for _, name := range []string{"results", "pairs.join"} {
		for row, err := range snap.Scan(w.t.Context(), name, nil, nil) {
			if err != nil {
				w.t.Fatal(err)
			}
			key, _, _ := value.DecodeKey(row.Key)
			if name == "results" {
				n, _ := aggcell.Results(nil, row.Value)
				results[key.Str()] = n[0].Int()
			} else if index.IsPageKey(row.Key) {
				pages++
			} else if state.IsIndexKey(row.Key) {
				nodes++
			}
		}
	}
	return results, pages, nodes
}
