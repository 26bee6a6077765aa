package fill

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/tridentd/tridentd/internal/base/effort"
)

func TestAFillWaitsForLateBatchesWithinItsShare(t *testing.T) {
	const work = 10 * time.Second
	for name, c := range map[string]struct{ age, lateFrom, lateUntil, waits time.Duration }{
		"never late":     {},
		"late once":      {lateBatch, 5 * time.Second, 6 * time.Second, time.Second},
		"a backlog":      {lateBatch, 0, time.Hour, work / workPerWait},
		"overdue once":   {overdueBatch, 5 * time.Second, 11 * time.Second, 6 * time.Second},
		"always overdue": {overdueBatch, 0, time.Hour, 2 * work},
	} {
		synctest.Test(t, func(t *testing.T) {
			began := time.Now()
			y := &Yielder{BatchAge: func() time.Duration {
				if at := time.Since(began); c.lateFrom <= at && at < c.lateUntil {
					return c.age
				}
				return lateBatch / 2
			}}
			for range work / time.Millisecond {
				time.Sleep(time.Millisecond)
				for range yieldRows {
					y.row()
				}
			}
			if waited := time.Since(began) - work; (waited - c.waits).Abs() > yieldPoll {
				t.Errorf("%s: it has waited for %s, want %s", name, waited, c.waits)
			}
		})
	}
}

func TestTheStagesOfAFillYieldUntilItFallsBehind(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const work = time.Second
		y := &Yielder{BatchAge: func() time.Duration { return lateBatch }}
		var waited []time.Duration
		round := func() error {
			began := time.Now()
			defer func() { waited = append(waited, time.Since(began)-work) }()
			var m effort.Meter
			return m.Run(effort.With(y.pacing(t.Context()), new(effort.Tally)), 0, noDisk{}, func() error {
				for range work / time.Millisecond {
					time.Sleep(time.Millisecond)
					m.Examine(100)
				}
				return nil
			})
		}
		if err := CatchUp(&Env{Yielder: y, Progress: func(string) {}}, round, func(bool) {}); err != nil {
			t.Fatal(err)
		}
		if waited[0] < work/workPerWait*9/10 || waited[len(waited)-1] != 0 {
			t.Errorf("the rounds have waited for %v", waited)
		}
	})
}

type noDisk struct{}

func (noDisk) Written() int64 { return 0 }
