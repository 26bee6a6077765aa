package updaters

import (
	"fmt"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/internal/operate/scripted"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/state"
	"github.com/tridentd/tridentd/txstate"
)

const dueInEach, laterBatches = 10, 50

// waiting returns a script whose first batch spreads timers over some keys. Each later batch fires dueInEach of them.
func waiting(t testing.TB, timers, keys int64) (*scripted.Input, *plan.Plan, *pebblestate.DB) {
	p := engine.New("test")
	fire := engine.OnTimer(func(k *counter, _ time.Time) error {
		count(k)
		return nil
	})
	engine.UpdateByKey(engine.GroupBy(commands(p), keyOf), "x", setTimers, fire)
	rounds := make([]round, 1+laterBatches)
	for i := range rounds {
		rounds[i].clock = int64(dueInEach * i)
	}
	for n := range timers {
		c := command{Key: fmt.Sprint(n % keys), Set: []int64{n + 1}, Cancel: []int64{}}
		rounds[0].partitions[0] = append(rounds[0].partitions[0], c)
	}
	return scriptOf(t, p, rounds)
}

// counting counts the keys that an operator visits after the first batch.
type counting struct {
	plan.Operator
	visits *atomic.Int64
}

func (o counting) Key(c *plan.KeyContext, key, old []byte, deltas [][]byte) ([]byte, bool, error) {
	if c.Batch.Txid > 1 {
		o.visits.Add(1)
	}
	return o.Operator.Key(c, key, old, deltas)
}

func TestABatchPaysOnlyForDueTimers(t *testing.T) {
	const timers = 5000
	for _, keys := range []int64{1, timers} {
		in, pl, db := waiting(t, timers, keys)
		var visits atomic.Int64
		process := pl.Exchanges[0].Process()
		newOperator := process.NewOperator
		process.NewOperator = func() plan.Operator { return counting{newOperator(), &visits} }
		checkWrites := func(txid batch.Txid, sets []*state.WriteSet) {
			size := 0
			for _, set := range sets {
				for _, w := range slices.Concat(set.Shards...) {
					size += len(w.Key) + len(w.Value)
				}
			}
			if txid > 1 && (size == 0 || size > 100*dueInEach) {
				t.Errorf("%d keys: txid %d writes %d bytes", keys, txid, size)
			}
		}
		must(0, in.Run(t.Context(), pl, db, scripted.Circumstances{Procs: 2, Pending: 2, OnWrites: checkWrites}))
		expect(t, "visited keys", visits.Load(), min(keys, dueInEach)*laterBatches)
	}
}

// BenchmarkDueTimers reports the median time of a batch that fires ten timers, while many others wait.
func BenchmarkDueTimers(b *testing.B) {
	for _, timers := range []int64{2000, 200_000} {
		for _, keys := range []int64{1, timers} {
			b.Run(fmt.Sprintf("timers=%d/keys=%d", timers, keys), func(b *testing.B) {
				var took []time.Duration
				for b.Loop() {
					in, pl, db := waiting(b, timers, keys)
					last := time.Now()
					measure := func(*txstate.Entry) {
						took = append(took, time.Since(last))
						last = time.Now()
					}
					must(0, in.Run(b.Context(), pl, db, scripted.Circumstances{Procs: 1, Pending: 1, OnCommit: measure}))
				}
				slices.Sort(took)
				b.ReportMetric(float64(took[len(took)/2].Microseconds()), "µs/batch")
			})
		}
	}
}
