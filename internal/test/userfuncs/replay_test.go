package userfuncs

import (
	"encoding/json"
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/tridentd/tridentd/agg"
	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/codec"
	"github.com/tridentd/tridentd/emitter/gen"
	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/internal/operate/scripted"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/replay"
	"github.com/tridentd/tridentd/sink"
)

// generated has one event in each of two partitions.
func generated(p *engine.Pipeline) stream {
	src := gen.New(gen.Config{Count: 2, Partitions: 2, Make: func(_ *batch.Rand, _ int32, _ int64, r *batch.Record) {
		r.Value = append(r.Value, must(json.Marshal(event{Key: "ann", N: 5}))...)
	}})
	return engine.From(p, "in", src, codec.JSON[event]())
}

// No digest covers the results of these functions.
func TestReplayBlamesAChangedFunction(t *testing.T) {
	const aggregates = "Fold, Reduce or Combine in state x has changed or isn't pure"
	add := func(e event, fee int64) event {
		e.N += fee
		return e
	}
	for name, c := range map[string]struct {
		cause  string
		attach func(s stream, fee int64)
	}{
		"Fold": {aggregates, func(s stream, fee int64) {
			plain(s, agg.Fold("v", open, func(a account, e event) account { return book(a, add(e, fee)) }))
		}},
		"Reduce": {aggregates, func(s stream, fee int64) {
			plain(s, agg.Reduce("v", func(a, _ event) event { return add(a, fee) }))
		}},
		"before a join": {"a function that feeds state x.join has changed", func(s stream, fee int64) {
			s = engine.Map(s.EventTime(timeOf, 0), func(e event) event { return add(e, fee) })
			keep(engine.Join(s, s, time.Hour, keyOf, otherKey, first[event]).Name("x"))
		}},
		"key of Dedup": {"a function that feeds state x has changed", func(s stream, fee int64) {
			keep(engine.Dedup(s, "x", func(e event) int64 { return e.N + fee }))
		}},
		"EventTime": {"computes the event times of in has changed", func(s stream, fee int64) {
			keep(s.EventTime(func(event) time.Time { return timeOf(event{Second: fee}) }, 0))
		}},
	} {
		for _, changes := range []bool{false, true} {
			t.Run(fmt.Sprint(name, ", changes ", changes), func(t *testing.T) {
				t.Parallel()
				build := func(fee int64) *engine.Pipeline {
					p := engine.New("test", engine.WithLedger(engine.Ledger{KeepChanges: changes}))
					c.attach(generated(p), fee)
					return p
				}
				dir := t.TempDir()
				if err := engine.Run(t.Context(), build(1), engine.Options{DataDir: dir, UntilCaughtUp: true}); err != nil {
					t.Fatal(err)
				}
				stored := pebblestate.Options{Dir: filepath.Join(dir, "test"), Pipeline: "test", ReadOnly: true}
				db := must(pebblestate.Open(t.Context(), stored))
				defer db.Close() //nolint:errcheck // it only reads
				must(replay.Verify(t.Context(), build(1), replay.Options{Store: db}))
				_, err := replay.Verify(t.Context(), build(2), replay.Options{Store: db})
				mustMention(t, err, c.cause)
				if strings.Contains(err.Error(), "disk") {
					t.Errorf("the disk is blamed: %v", err)
				}
			})
		}
	}
}

// stamping writes each event to a sink, and adds a stamp to the poison.
func stamping(stamp func() int64) *engine.Pipeline {
	return pipeline(engine.Stop, func(s stream) {
		engine.To[event](s, "out", target(func(e event, r *sink.Record) error {
			r.Value = []byte(e.Key)
			if !isGood(e) {
				r.Value = fmt.Append(r.Value, stamp())
			}
			return nil
		}))
	})
}

func TestABatchThatIsComputedTwiceShowsTheRecord(t *testing.T) {
	for _, spill := range []int64{0, 1} {
		var calls atomic.Int64
		input := make([]event, 5000)
		input[4000] = event{Key: "ann", N: poison}
		o := prepare(t, stamping(func() int64 { return calls.Add(1) }), [][]event{input})
		o.run(scripted.Circumstances{Check: true, Spill: spill})
		mustMention(t, o.err, "offset 4000", "sink out, record 4001: value `ann1`, then value `ann2`",
			"step sink out (at replay_test.go:", "its encoder gives different results")
	}
}

func TestRunsThatDifferShowTheRecords(t *testing.T) {
	var builds int64
	build := func() (*plan.Plan, error) {
		builds++
		stamp := int64(1)
		if builds > 3 { // after the first run without a guard
			stamp = 2
		}
		return prepare(t, stamping(func() int64 { return stamp }), onePoison()).plan, nil
	}
	input := prepare(t, stamping(nil), onePoison()).input
	difference := must(input.Verify(t.Context(), build, scripted.Options{Crashes: 4}))
	mustMention(t, errors.New(difference), "with 1 procs", "txid 2 is the first that differs: sink out\n"+
		"  sink out, record 3, from in/in-1 at offset 2: value `ann2`, not value `ann1`")
}
