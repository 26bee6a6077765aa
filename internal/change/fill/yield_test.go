package fill

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/tridentd/tridentd/internal/base/effort"
)

func TestAFillWaitsForLateBatchesWithinItsShare(t *testing.T) {
	const work = 10 * time.Second
	for name, c := range map[string]struct {
		age, lateFrom, lateUntil, waits time.Duration
		commits                         bool
	}{
		"never late":     {},
		"late once":      {age: lateBatch, lateFrom: 5 * time.Second, lateUntil: 6 * time.Second, waits: time.Second},
		"a backlog":      {age: lateBatch, lateUntil: time.Hour, waits: work / 2},
		"overdue once":   {age: overdueBatch, lateFrom: 5 * time.Second, lateUntil: 11 * time.Second, waits: 6 * time.Second},
		"always overdue": {age: overdueBatch, lateUntil: time.Hour, waits: 2 * work},
		"a slow sink":    {age: overdueBatch, lateUntil: time.Hour, commits: true, waits: work / 2},
	} {
		synctest.Test(t, func(t *testing.T) {
			began := time.Now()
			y := &Yielder{BatchAge: func() time.Duration {
				if at := time.Since(began); c.lateFrom <= at && at < c.lateUntil {
					return c.age
				}
				return lateBatch / 2
			}}
			y.BatchComputes = func() bool { return !c.commits }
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
