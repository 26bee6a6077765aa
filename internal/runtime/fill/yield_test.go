package fill

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestAFillWaitsForLateBatchesWithinItsShare(t *testing.T) {
	const work = 10 * time.Second
	for name, c := range map[string]struct{ lateFrom, lateUntil, waits time.Duration }{
		"never late": {},
		"late once":  {5 * time.Second, 6 * time.Second, time.Second},
		"a backlog":  {0, time.Hour, work / workPerWait},
	} {
		synctest.Test(t, func(t *testing.T) {
			began := time.Now()
			y := &Yielder{BatchAge: func() time.Duration {
				if at := time.Since(began); c.lateFrom <= at && at < c.lateUntil {
					return lateBatch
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
